package datadir

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"tandem/cluster/format"
)

// fileFormat holds the format fingerprint of the build that has last used the directory.
const fileFormat = "format"

// ClaimFormat records that this build uses the directory. It must be called before any store is opened. If the directory
// holds the data of an incompatible build, ClaimFormat changes nothing and returns an error that wraps format.ErrMismatch.
func (d Dir) ClaimFormat() error {
	path := d.Path(fileFormat)
	b, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	stored := strings.TrimSpace(string(b))
	switch used, err := d.Used(); {
	case err != nil || stored == format.Fingerprint:
		return err
	case used != "" && !format.Compatible(stored, format.Fingerprint):
		return format.Mismatch("the data directory "+d.Root, stored)
	}
	if err := writeSynced(path+".new", []byte(format.Fingerprint+"\n")); err != nil {
		return err
	}
	return errors.Join(os.Rename(path+".new", path), Sync(d.Root))
}
