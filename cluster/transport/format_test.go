package transport

import (
	"errors"
	"strings"
	"testing"

	"tandem/cluster"
	"tandem/cluster/format"
)

func TestOtherFormatIsRejected(t *testing.T) {
	ca := newCA(t, "c1")
	_, addr := open(t, issue(t, ca, "n1"), 1)
	from, _ := open(t, issue(t, ca, "n2"), 1)
	for fingerprint, compatible := range map[string]bool{format.Fingerprint + ".next": true, "0123": false} {
		c, err := from.dial(t.Context(), addr, formatPrefix+fingerprint, from.alpn(cluster.ProtoRPC))
		if err == nil {
			c.Close()
		}
		explained := errors.Is(err, format.ErrMismatch) && strings.Contains(err.Error(), `node n1 uses data format "`+format.Fingerprint)
		if compatible && err != nil || !compatible && !explained {
			t.Errorf("%s: %v", fingerprint, err)
		}
	}
}
