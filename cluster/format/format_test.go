package format

import (
	"errors"
	"strings"
	"testing"
)

func TestNames(t *testing.T) {
	for name, level := range map[string]uint16{
		"cf3f5af17268": 1, "level-2": 2, "level-17": 17, "level-1": 0, "level-02": 0, "2": 0, "0123456789ab": 0, "": 0, "level-70000": 0,
	} {
		if Level(name) != level || level > 0 && Name(level) != name {
			t.Errorf("%q has level %d instead of %d, whose name is %q", name, Level(name), level, Name(level))
		}
	}
}

func TestCheckNamesTheReleaseToRun(t *testing.T) {
	for name, want := range map[string]string{
		Name(1): "run Tandem 0.2 first", Name(2): "", Name(3): "", Name(4): "run the release with feature level 4 or later", "0123": "no release",
		"": "before version 0.1.0",
	} {
		err := Levels{2, 3}.Check("the log", name)
		if want == "" && err != nil || want != "" && (!errors.Is(err, ErrMismatch) || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}
