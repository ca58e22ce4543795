package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/cluster/format"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/node/data/backup"
	"tandem/node/data/cdr"
	"tandem/node/data/original"
	"tandem/node/data/recovery"
	"tandem/node/host/datadir"
	"tandem/node/notify/alarm"
	"tandem/node/office/sink"
)

// backups returns what the sinks need to write a continuous backup.
func (n *Node) backups() sink.Backups {
	return sink.Backups{
		Repository: backup.NewRepository(n.opts.Cluster.ClusterID, n.opts.Secret, n.keys),
		Generation: n.cluster.Status().Generation, Origin: backupOrigin{n},
		InvoiceNumbers: func(ctx context.Context, from backup.Repository, except backup.Timeline) ([]string, error) {
			return recovery.InvoiceNumbers(ctx, from, n.keys(), except, n.log)
		},
	}
}

// backupOrigin implements [backup.Origin].
type backupOrigin struct{ *Node }

func (o backupOrigin) Committed(ctx context.Context, after uint64, visit func(cluster.Entry) bool) (uint64, error) {
	return o.cluster.Committed(ctx, after, visit)
}

func (o backupOrigin) Digest(after, last uint64) original.Digest {
	return o.replica.Digest(after, last)
}

func (o backupOrigin) RaisedAt() uint64 { return o.raisedAt() }

func (o backupOrigin) WriteBase(ctx context.Context, w io.Writer) (backup.Manifest, error) {
	return o.writeVerified(ctx, w, false)
}

func (o backupOrigin) Catalogue() *history.Catalogue { return o.opts.CDRs.Catalogue() }

func (o backupOrigin) ReadSegment(ctx context.Context, g *history.Segment) ([]byte, error) {
	f, err := o.opts.CDRs.OpenSegment(ctx, g)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content := make([]byte, g.Bytes)
	if _, err := f.ReadAt(content, 0); err != nil || sha256.Sum256(content) != g.Sum {
		return nil, cmp.Or(o.opts.CDRs.Scrub(g), err, cdr.ErrWrongHash)
	}
	return content, nil
}

// Backup writes a backup of the cluster's state and of the CDRs and ledger transfers that led to that state. It
// includes every change that was acknowledged before Backup was called.
//
// Backup verifies its output by reading it as "tandem cluster backup restore" would. If the output cannot be restored,
// Backup raises an alarm and returns an error, and the caller must discard the output.
func (n *Node) Backup(ctx context.Context, w io.Writer) (backup.Manifest, error) {
	return backupOrigin{n}.writeVerified(ctx, w, true)
}

// writeVerified writes and verifies a backup, with or without the sealed history.
func (o backupOrigin) writeVerified(ctx context.Context, w io.Writer, sealed bool) (backup.Manifest, error) {
	n, keys := o.Node, o.keys()
	written, copied := io.Pipe()
	verdict := make(chan error, 1)
	go func() {
		err := contain.Try(n.log, "backup", func() error {
			_, _, err := recovery.Inspect(written, keys)
			return err
		})
		_, _ = io.Copy(io.Discard, written) // the writer must not block after an early failure
		verdict <- err
	}()
	m, err := o.write(ctx, io.MultiWriter(w, copied), keys, sealed)
	_ = copied.Close() // never fails
	invalid := <-verdict
	if err != nil {
		return m, err
	}
	if invalid != nil {
		n.badBackups.Add(1)
		n.alarms.Report(alarm.Backup, alarm.Alarm{Subject: string(n.id), Text: "its last backup cannot be restored: " + invalid.Error()})
		return m, fmt.Errorf("the backup cannot be restored: %w", invalid)
	}
	n.alarms.Report(alarm.Backup)
	return m, nil
}

// errRewritten means that a backup's history would not match its state.
var errRewritten = errors.New("a purge or erasure has changed the history during the backup: try again when it has finished")

// write writes a backup that is encrypted with the first of the cluster's keys.
func (o backupOrigin) write(ctx context.Context, w io.Writer, keys [][]byte, sealed bool) (backup.Manifest, error) {
	if _, err := o.cluster.ReadIndex(ctx); err != nil {
		return backup.Manifest{}, err
	}
	st, before := o.cluster.Status(), o.Catalogue() // rows that are sealed from now on are written as rows
	out := backup.NewWriter(w, datadir.BackupKeys(keys)[0], backup.Head{
		ClusterID: st.ClusterID, Generation: st.Generation, Node: string(o.id), Version: o.opts.Version, Taken: time.Now(),
		Format: format.Name(o.replica.Level()),
	})
	head, err := o.cluster.Backup(ctx, out.State())
	if err == nil {
		err = o.writeRows(ctx, out, before)
	}
	if err != nil {
		return backup.Manifest{}, err
	}
	if err := o.replica.Inconsistency(); err != nil {
		out.Inconsistent(err)
	}
	for _, g := range o.Catalogue().All() {
		if old := before.Find(g.Stream, g.First); old == nil && g.Revision > 0 || old != nil && old.Sum != g.Sum && sealed {
			return backup.Manifest{}, errRewritten
		}
	}
	if sealed {
		if err := o.writeSegments(ctx, out, before); err != nil {
			return backup.Manifest{}, err
		}
	}
	return out.Close(head.Index, time.UnixMicro(head.At).UTC())
}

// writeRows writes the rows that follow the segments of a catalogue.
func (o backupOrigin) writeRows(ctx context.Context, out *backup.Writer, c *history.Catalogue) error {
	var newest history.Positions
	o.View(func(s *fsm.State) { newest = s.History.Newest() })
	o.archive.Fill(ctx) // after downtime, the node may still lack rows that its peers have
	unsealed := func(s history.Stream) cdr.Span { return cdr.Span{First: c.Sealed(s) + 1, Last: newest[s]} }
	var missing uint64
	for s := range history.Streams {
		missing += newest[s] - c.Sealed(s)
	}
	// The writer keeps its first error for Close.
	for _, err := range []error{
		o.opts.CDRs.EachCDR(ctx, unsealed(history.CDRs), "", func(r *calls.CDR) {
			missing--
			_ = out.Rows([]calls.CDR{*r}, nil)
		}),
		o.opts.CDRs.EachTransfer(ctx, unsealed(history.Transfers), "", func(t *ledger.Transfer) {
			missing--
			_ = out.Rows(nil, []ledger.Transfer{*t})
		}),
	} {
		if err != nil && !cdr.Incomplete(err) {
			return err
		}
	}
	var err error
	if span := unsealed(history.Audit); span.First <= span.Last {
		err = o.opts.CDRs.Changes(ctx, span.Last, func(a *access.Audited) bool {
			missing--
			return out.Change(a) == nil && a.Seq > span.First
		})
	}
	out.Lacks(missing)
	return err
}

func (o backupOrigin) writeSegments(ctx context.Context, out *backup.Writer, c *history.Catalogue) error {
	for _, g := range c.All() {
		if g.Lost {
			continue
		}
		content, err := o.ReadSegment(ctx, g)
		switch now := o.Catalogue().Find(g.Stream, g.First); {
		case err == nil:
			err = out.Segment(g, content)
		case now != nil && now.Sum != g.Sum:
			err = errRewritten
		case errors.Is(err, cdr.ErrMissing):
			out.Lacks(g.Rows())
			continue
		}
		if err != nil {
			return err
		}
	}
	return nil
}
