package datadir

import (
	"errors"
	"os"
	"testing"

	"tandem/cluster/format"
	"tandem/fsm"
)

func TestClaimFormat(t *testing.T) {
	for _, c := range []struct {
		stored string
		used   bool
		level  uint16 // 0: the directory is rejected
	}{
		{"", false, fsm.MinLevel}, {"0123", false, fsm.MinLevel}, {format.Name(fsm.Level), false, fsm.MinLevel},
		{format.Name(fsm.MinLevel), true, fsm.MinLevel}, {format.Name(fsm.Level), true, fsm.Level},
		{"", true, 0}, {"0123", true, 0}, {format.Name(fsm.Level + 1), true, 0},
	} {
		d, want := Dir{Root: t.TempDir()}, c.stored
		var err error
		if c.stored != "" {
			err = os.WriteFile(d.Path(fileFormat), []byte(c.stored+"\n"), 0o600)
		}
		if c.used {
			err = errors.Join(err, os.Mkdir(d.Path(DirCDRs), 0o700))
		}
		if err != nil {
			t.Fatal(err)
		}
		if c.level > 0 {
			want = format.Name(c.level)
		}
		level, err := d.ClaimFormat()
		if stored, _ := d.format(); level != c.level || errors.Is(err, format.ErrMismatch) != (c.level == 0) || stored != want {
			t.Errorf("%+v: got level %d and the format %q: %v", c, level, stored, err)
		}
	}
}
