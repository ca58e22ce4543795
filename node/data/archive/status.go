package archive

import (
	"path/filepath"
	"strings"

	"tandem/fsm/history"
	"tandem/node/client"
)

// Status describes the history for the API and the metrics.
func (k *Maintainer) Status() client.History {
	u := k.usage()
	out := client.History{
		Node: string(k.Node), Orders: len(k.orders()), Bytes: u.bytes(), Budget: u.budget, Full: k.Full(), Damaged: k.CDRs.Damage().Count,
	}
	out.PerDay, out.DaysLeft = k.forecast(u)
	out.Directory, _ = filepath.Abs(k.CDRs.Dir()) // empty if the working directory is gone
	if b := k.usableBucket(); b != nil && !b.Paused {
		out.Bucket, out.Region = strings.TrimRight(b.URL, "/")+"/"+strings.TrimSuffix(folderName(b.Folder), "/"), b.Region
	}
	for stream := range history.Streams {
		out.Tables = append(out.Tables, k.table(stream))
	}
	return out
}

func (k *Maintainer) table(stream history.Stream) client.HistoryTable {
	c, b := k.CDRs.Catalogue(), k.Bucket()
	newest := max(k.CDRs.Newest(stream), c.Sealed(stream))
	t := client.HistoryTable{Name: stream.String(), Unsealed: newest - c.Sealed(stream)}
	for _, gap := range k.CDRs.Gaps(stream, newest) {
		t.Missing += gap.Len()
	}
	for _, g := range c.Segments[stream] {
		if g.Lost {
			t.Lost += g.Rows()
			continue
		}
		t.Sealed, t.Files, t.Bytes = t.Sealed+g.Rows(), t.Files+1, t.Bytes+g.Bytes
		if k.CDRs.Has(g) {
			t.Local++
		}
		if g.InBucket() && b != nil && (b.Paused || g.Folder == b.Folder) {
			t.InBucket++
		}
	}
	return t
}
