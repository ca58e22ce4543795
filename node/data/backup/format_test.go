package backup

import (
	"encoding/json"
	"errors"
	"testing"

	"tandem/cluster/format"
)

func TestBackupOfAnotherFormatIsRejected(t *testing.T) {
	head, _ := json.Marshal(Head{Format: "0123"})
	if err := new(reader).begin(head); !errors.Is(err, format.ErrMismatch) {
		t.Error(err)
	}
}
