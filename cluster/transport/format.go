package transport

import (
	"fmt"
	"io"
	"strings"
	"time"

	"tandem/cluster/format"
)

// A dialling node offers its format fingerprint as an additional ALPN name. If the formats are incompatible, the accepting
// node selects that name, sends its own fingerprint and closes the connection. Both nodes can then name both formats, and
// compatible nodes need no further round trip.
const (
	formatPrefix   = "tandem-format/"
	maxFingerprint = 255
)

// offeredFormat returns the fingerprint among a peer's ALPN names, or "" if there is none.
func offeredFormat(names []string) string {
	for _, name := range names {
		if fingerprint, ok := strings.CutPrefix(name, formatPrefix); ok {
			return fingerprint
		}
	}
	return ""
}

// rejectFormat tells an incompatible peer this node's fingerprint, closes the connection and returns the reason.
func (c *Conn) rejectFormat(theirs string) error {
	defer c.Close()
	_, _ = io.WriteString(c, format.Fingerprint) // the connection is rejected even if the peer is gone
	return c.mismatch(theirs)
}

// formatRejected reads the fingerprint of a peer that has rejected ours, closes the connection and returns the reason.
func (c *Conn) formatRejected() error {
	defer c.Close()
	_ = c.SetReadDeadline(time.Now().Add(helloTimeout))
	theirs, _ := io.ReadAll(io.LimitReader(c, maxFingerprint)) // after an error, the format is reported as unknown
	err := c.mismatch(string(theirs))
	c.network.cfg.Refusals.Note(sourceOf(c), err.Error())
	return err
}

func (c *Conn) mismatch(theirs string) error {
	return fmt.Errorf("%w; install the same version on both nodes", format.Mismatch("node "+c.peer, theirs))
}
