package datadir

import (
	"errors"
	"os"
	"testing"

	"tandem/cluster/format"
)

func TestDataOfAnotherFormatIsRejected(t *testing.T) {
	d := Dir{Root: t.TempDir()}
	foreign := func() error { return os.WriteFile(d.Path(fileFormat), []byte("0123\n"), 0o600) }
	if err := errors.Join(foreign(), d.ClaimFormat(), os.Mkdir(d.Path(DirCDRs), 0o700), d.ClaimFormat(), foreign()); err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{d.ClaimFormat(), d.ClaimFormat(), errors.Join(os.Remove(d.Path(fileFormat)), d.ClaimFormat())} {
		if !errors.Is(err, format.ErrMismatch) {
			t.Error(err)
		}
	}
}
