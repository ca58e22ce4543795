package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
)

// maxRounds limits the pages of old versions that one operation deletes, so that it does not hold up its caller for long.
const maxRounds = 10

var errNoListing = errors.New("the server did not answer with a list of objects: check that the URL names a bucket")

func (c *client) names(ctx context.Context, prefix, after string) (names []string, err error) {
	err = c.list(ctx, minio.ListObjectsOptions{Prefix: prefix, StartAfter: after}, func(o minio.ObjectInfo) bool {
		if after == "" || o.Key > after { // in a versioned bucket, SeaweedFS 4.18 also lists the name after
			names = append(names, o.Key)
		}
		return len(names) < pageSize
	})
	if err != nil {
		return nil, err
	}
	return names, nil
}

// list visits the entries of a listing until visit returns false. All names are relative to the folder. If the server
// rejects the listing in one reading of the URL, list asks for it in the other.
func (c *client) list(ctx context.Context, opts minio.ListObjectsOptions, visit func(minio.ObjectInfo) bool) (failed error) {
	for _, r := range c.readings {
		begun := false
		err := r.list(ctx, opts, func(o minio.ObjectInfo) bool {
			begun = true
			return visit(o)
		})
		if begun || err != errNoListing && status(err)/100 != 4 {
			return err
		}
		if failed == nil || failed == errNoListing {
			failed = err
		}
	}
	return failed
}

func (r reading) list(ctx context.Context, opts minio.ListObjectsOptions, visit func(minio.ObjectInfo) bool) error {
	ctx, stalled, stop := watch(ctx)
	defer stop()
	if opts.Prefix, opts.Recursive, opts.FetchOwner = r.folder+opts.Prefix, true, new(false); opts.StartAfter != "" {
		opts.StartAfter = r.folder + opts.StartAfter
	}
	for o := range r.s3.ListObjectsIter(ctx, r.bucket, opts) {
		if err := describe(ctx, "a listing", o.Err); o.Err == io.EOF || errors.Is(err, fs.ErrNotExist) {
			return errNoListing // the server has taken the request for a download
		} else if err != nil {
			return err
		}
		if o.Key = strings.TrimPrefix(o.Key, r.folder); !visit(o) {
			return nil
		}
		stalled.Reset(timeout)
	}
	return context.Cause(ctx) // the library ends a cancelled listing without an error
}

// hidden reports whether an entry in a list of versions is anything but a current object.
func hidden(v minio.ObjectInfo) bool { return !v.IsLatest || v.IsDeleteMarker }

// deleteVersionsOf is like deleteVersions for one object.
func (c *client) deleteVersionsOf(ctx context.Context, name string, doomed func(minio.ObjectInfo) bool) error {
	return c.deleteVersions(ctx, name, name+"\x00", doomed)
}

// deleteVersions deletes the doomed versions and delete markers of the names that begin with prefix and sort before end,
// unless end is empty. It succeeds when a listing shows no more of them.
func (c *client) deleteVersions(ctx context.Context, prefix, end string, doomed func(minio.ObjectInfo) bool) error {
	for range maxRounds {
		versions, err := c.versions(ctx, prefix, end, doomed)
		for i := 0; i < len(versions) && err == nil; i++ {
			err = c.remove(ctx, versions[i].Key, versions[i].VersionID)
		}
		if status(err) == http.StatusForbidden {
			return fmt.Errorf("the bucket keeps old versions, so it must allow s3:ListBucketVersions and s3:DeleteObjectVersion, and have no object lock: %w", err)
		} else if err != nil {
			return fmt.Errorf("delete old versions: %w", err)
		} else if len(versions) == 0 {
			return nil
		}
	}
	return errors.New("the bucket still has old versions that should be deleted")
}

// versions returns the next versions for deleteVersions. The newest version of a name comes after its others, because
// deleting it brings the previous version back.
func (c *client) versions(ctx context.Context, prefix, end string, doomed func(minio.ObjectInfo) bool) ([]minio.ObjectInfo, error) {
	var old, newest []minio.ObjectInfo
	beyond := 0 // within one page, a server may list all versions before all delete markers
	err := c.list(ctx, minio.ListObjectsOptions{Prefix: prefix, WithVersions: true}, func(v minio.ObjectInfo) bool {
		switch {
		case end != "" && v.Key >= end:
			beyond++
		case !doomed(v):
		case !v.IsLatest:
			old = append(old, v)
		case len(newest) < pageSize:
			newest = append(newest, v)
		}
		return len(old) < pageSize && beyond < pageSize
	})
	if len(old) == pageSize {
		return old, err
	}
	return slices.Concat(old, newest), err
}

// unlessUnversioned drops the error of a storage that names versions but keeps none, and therefore cannot list them.
func (c *client) unlessUnversioned(err error) error {
	if status(err) == http.StatusNotImplemented && !c.marked {
		return nil
	}
	return err
}
