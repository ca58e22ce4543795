package archive

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/cdr"
)

// HasUnknown reports whether the folder holds a file that the cluster has not sealed, as it does after a rollback. It also
// returns when the newest row of the cluster's own files was booked. The function current returns the catalogue after an
// up-to-date read. A file is in the catalogue before it is uploaded, so the folder is listed first.
func (b *Bucket) HasUnknown(ctx context.Context, current func() (*history.Catalogue, error)) (found bool, known core.Time, _ error) {
	var names []string
	for after := ""; ; {
		page, err := b.List(ctx, folderName(b.Folder), after)
		if err != nil {
			return false, 0, err
		}
		if len(page) == 0 || page[len(page)-1] <= after {
			break
		}
		names, after = append(names, page...), page[len(page)-1]
	}
	c, err := current()
	if err != nil {
		return false, 0, err
	}
	known = b.Folder
	for stream := range history.Streams {
		for _, name := range names {
			var day, first uint64
			_, err := fmt.Sscanf(strings.TrimPrefix(name, folderName(b.Folder)), stream.String()+"/%d-%d.parquet", &day, &first)
			if err != nil || first <= c.Expired[stream] {
				continue
			}
			switch g := c.Find(stream, first); {
			case g == nil || !strings.HasSuffix(name, g.Name()):
				found = true
			case g.Folder == b.Folder:
				known = max(known, g.Booked)
			case !g.InBucket() && g.Former == 0 && g.Revision == 0 && !g.Lost: // the upload has not been committed
				err := b.verify(ctx, g)
				if err != nil && !lacks(err) {
					return false, 0, err
				}
				found = found || errors.Is(err, cdr.ErrWrongHash)
			}
		}
	}
	return found, known, nil
}
