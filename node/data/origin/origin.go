// Package origin writes the backups of a running node, and reads its log and history for the continuous backup. It
// verifies each backup by reading it as a restore would, and never reports a backup as written if that fails.
//
// Create one [Origin] for a node. The API calls [Origin.Backup], and the sinks use it as their [backup.Origin].
package origin

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/cluster/format"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/node/data/backup"
	"tandem/node/data/cdr"
	"tandem/node/data/original"
	"tandem/node/data/recovery"
	"tandem/node/data/replica"
	"tandem/node/host/datadir"
	"tandem/node/notify/alarm"
)

// Config holds the parts of the node from which backups are written. All fields are required.
type Config struct {
	Node    core.NodeID
	Version string // version of the build
	Cluster *cluster.Cluster
	State   *replica.Replica
	CDRs    *cdr.Store
	Keys    func() [][]byte       // returns the cluster's keys, the newest one first
	Fill    func(context.Context) // fetches the rows that this node lacks from its peers
	Alarms  *alarm.List
	Logger  *slog.Logger
}

// Origin implements [backup.Origin].
type Origin struct {
	cfg Config
	bad atomic.Uint64
}

// New returns the Origin of a node.
func New(cfg Config) *Origin { return &Origin{cfg: cfg} }

// BadBackups returns the number of backups that have failed verification.
func (o *Origin) BadBackups() uint64 { return o.bad.Load() }

// Committed implements [backup.Origin].
func (o *Origin) Committed(ctx context.Context, after uint64, visit func(cluster.Entry) bool) (uint64, error) {
	return o.cfg.Cluster.Committed(ctx, after, visit)
}

// Digest implements [backup.Origin].
func (o *Origin) Digest(after, last uint64) original.Digest {
	return o.cfg.State.Digest(after, last)
}

// LogTime implements [backup.Origin].
func (o *Origin) LogTime() core.Time { return core.Time(o.cfg.Cluster.LogTime()) }

// RaisedAt implements [backup.Origin].
func (o *Origin) RaisedAt() uint64 { return o.cfg.State.RaisedAt() }

// WriteBase implements [backup.Origin].
func (o *Origin) WriteBase(ctx context.Context, w io.Writer) (backup.Manifest, error) {
	return o.writeVerified(ctx, w, false)
}

// Catalogue implements [backup.Origin].
func (o *Origin) Catalogue() *history.Catalogue { return o.cfg.CDRs.Catalogue() }

// ReadSegment implements [backup.Origin].
func (o *Origin) ReadSegment(ctx context.Context, g *history.Segment) ([]byte, error) {
	f, err := o.cfg.CDRs.OpenSegment(ctx, g)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content := make([]byte, g.Bytes)
	if _, err := f.ReadAt(content, 0); err != nil || sha256.Sum256(content) != g.Sum {
		return nil, cmp.Or(o.cfg.CDRs.Scrub(g), err, cdr.ErrWrongHash)
	}
	return content, nil
}

// Backup writes a backup of the cluster's state and of the CDRs and ledger transfers that led to that state. It
// includes every change that was acknowledged before Backup was called.
//
// Backup verifies its output by reading it as "tandem cluster backup restore" would. If the output cannot be restored,
// Backup raises an alarm and returns an error, and the caller must discard the output.
func (o *Origin) Backup(ctx context.Context, w io.Writer) (backup.Manifest, error) {
	return o.writeVerified(ctx, w, true)
}

// writeVerified writes and verifies a backup, with or without the sealed history.
func (o *Origin) writeVerified(ctx context.Context, w io.Writer, sealed bool) (backup.Manifest, error) {
	keys := o.cfg.Keys()
	written, copied := io.Pipe()
	verdict := make(chan error, 1)
	go func() {
		err := contain.Try(o.cfg.Logger, "backup", func() error {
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
		o.bad.Add(1)
		o.cfg.Alarms.Report(alarm.Backup, alarm.Alarm{Subject: string(o.cfg.Node), Text: "its last backup cannot be restored: " + invalid.Error()})
		return m, fmt.Errorf("the backup cannot be restored: %w", invalid)
	}
	o.cfg.Alarms.Report(alarm.Backup)
	return m, nil
}

// errRewritten means that a backup's history would not match its state.
var errRewritten = errors.New("a purge or erasure has changed the history during the backup: try again when it has finished")

// write writes a backup that is encrypted with the first of the cluster's keys.
func (o *Origin) write(ctx context.Context, w io.Writer, keys [][]byte, sealed bool) (backup.Manifest, error) {
	if _, err := o.cfg.Cluster.ReadIndex(ctx); err != nil {
		return backup.Manifest{}, err
	}
	st, before := o.cfg.Cluster.Status(), o.Catalogue() // rows that are sealed from now on are written as rows
	out := backup.NewWriter(w, datadir.BackupKeys(keys)[0], backup.Head{
		ClusterID: st.ClusterID, Generation: st.Generation, Node: string(o.cfg.Node), Version: o.cfg.Version, Taken: time.Now(),
		Format: format.Name(o.cfg.State.Level()),
	})
	head, err := o.cfg.Cluster.Backup(ctx, out.State())
	if err == nil {
		err = o.writeRows(ctx, out, before)
	}
	if err != nil {
		return backup.Manifest{}, err
	}
	if err := o.cfg.State.Inconsistency(); err != nil {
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
func (o *Origin) writeRows(ctx context.Context, out *backup.Writer, c *history.Catalogue) error {
	var newest history.Positions
	o.cfg.State.View(func(s *fsm.State) { newest = s.History.Newest() })
	o.cfg.Fill(ctx) // after downtime, the node may still lack rows that its peers have
	unsealed := func(s history.Stream) cdr.Span { return cdr.Span{First: c.Sealed(s) + 1, Last: newest[s]} }
	var missing uint64
	for s := range history.Streams {
		missing += newest[s] - c.Sealed(s)
	}
	// The writer keeps its first error for Close.
	for _, err := range []error{
		o.cfg.CDRs.EachCDR(ctx, unsealed(history.CDRs), cdr.Party{}, func(r *calls.CDR) error {
			missing--
			_ = out.Rows([]calls.CDR{*r}, nil)
			return nil
		}),
		o.cfg.CDRs.EachTransfer(ctx, unsealed(history.Transfers), "", func(t *ledger.Transfer) error {
			missing--
			_ = out.Rows(nil, []ledger.Transfer{*t})
			return nil
		}),
	} {
		if err != nil && !cdr.Incomplete(err) {
			return err
		}
	}
	var err error
	if span := unsealed(history.Audit); span.First <= span.Last {
		err = o.cfg.CDRs.Changes(ctx, span.Last, func(a *access.Audited) bool {
			missing--
			return out.Change(a) == nil && a.Seq > span.First
		})
	}
	out.Lacks(missing)
	return err
}

func (o *Origin) writeSegments(ctx context.Context, out *backup.Writer, c *history.Catalogue) error {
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
