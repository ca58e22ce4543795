package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"tandem/chaos/contain"
	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/node/data/backup"
	"tandem/node/data/replica"
	"tandem/node/host/config"
)

// Source selects what to restore: a backup file, or a moment of a continuous backup.
type Source struct {
	File     string
	Storage  backup.Storage // nil selects File
	At       time.Time      // zero selects the newest moment
	Timeline string         // needed if the storage has several branches, none of which has succeeded the others
	// Unchecked accepts a replay whose results differ from the first run. Without it, a [*Difference] stops the restore.
	Unchecked bool
	Original  Original
	Meet      Meeting
}

// ErrNoMoment means that a continuous backup does not cover the requested moment.
var ErrNoMoment = errors.New("no restorable moment")

// Ambiguity is the error of a backup in which several timelines could be the real cluster.
type Ambiguity struct{ Tracks []backup.Track }

// Error implements error.
func (a *Ambiguity) Error() string {
	var list []string
	for _, t := range a.Tracks {
		name := "timeline " + t.String()
		if t.Branch != 0 {
			name += " (branch " + t.Branch.String() + ")"
		}
		list = append(list, name+" up to "+t.Newest.Std().Format(time.RFC3339))
	}
	return "the backup holds several branches, and none is the declared successor of the others: " + strings.Join(list, ", ")
}

// newest stands for the end of a period.
const newest = core.Time(math.MaxInt64)

// moment is a verified base, and the log that leads from it to the state to restore.
type moment struct {
	manifest backup.Manifest
	state    *fsm.State // the state of the base
	open     func() (io.ReadCloser, error)
	periods  []backup.Period        // all periods of a continuous backup
	latest   bool                   // the backup holds nothing newer
	sealed   *history.Catalogue     // the catalogue of the base
	before   map[[32]byte]core.Time // for each segment that the log adds, the last moment without it

	// These fields are zero for a backup file.
	repository backup.Repository
	period     backup.Period
	base       backup.Object
	until      core.Time
}

// replay passes the log entries between the base and the moment to apply.
func (m moment) replay(ctx context.Context, apply func(cluster.Entry) error) error {
	return m.repository.Replay(ctx, m.period, m.base, m.until, nil, apply)
}

// checkedMoment returns the moment that a source selects, and the position of its last entry. It returns a [*Difference]
// if this program would not restore the state that the cluster had.
func (r *recovery) checkedMoment(ctx context.Context, from Source) (m moment, head cluster.BackupHead, err error) {
	if m, err = r.find(ctx, from); err != nil {
		return m, head, err
	}
	head = cluster.BackupHead{Index: m.manifest.Index, At: int64(m.state.At())}
	err = m.replay(ctx, func(e cluster.Entry) error {
		head = cluster.BackupHead{Index: e.Index, At: max(head.At, e.At)}
		return nil
	})
	if err == nil {
		err = r.accept(r.check(ctx, m, head.Index), from.Unchecked)
	}
	return m, head, err
}

// accept turns a [*Difference] into a doubt, if the operator has asked for that. It returns any other error as it is.
func (r *recovery) accept(err error, asked bool) error {
	if !asked || !errors.As(err, new(*Difference)) {
		return err
	}
	r.out.Doubts = append(r.out.Doubts, fmt.Sprintf("Balances and CDRs may not be those that the cluster had, because %v.", err))
	return nil
}

// Survey returns the timelines in the continuous backup of a node's cluster. It also reads the newest base and its log in
// each timeline that a restore could choose, and returns an error if one of them does not lead to its newest stored moment.
func Survey(ctx context.Context, file config.Config, from backup.Storage, log *slog.Logger) ([]backup.Track, error) {
	r, err := readRecovery(file, log)
	if err != nil {
		return nil, err
	}
	repository := r.repository(from)
	tracks, err := repository.Tracks(ctx)
	if err != nil {
		return nil, err
	}
	heads, err := repository.Heads(ctx, tracks)
	for _, t := range heads {
		m, failed := r.momentOf(ctx, repository, t, newest)
		if failed == nil {
			failed = m.replay(ctx, func(cluster.Entry) error { return nil })
		}
		err = cmp.Or(err, failed)
	}
	return tracks, err
}

// InvoiceNumbers returns the next numbers of invoices and credit notes at the end of each timeline except one, as far as the
// timelines can be read. It fails only if the storage is unavailable.
func InvoiceNumbers(ctx context.Context, from backup.Repository, keys [][]byte, except backup.Timeline, log *slog.Logger) (numbers []string, _ error) {
	r := &recovery{keys: keys, log: log}
	r.id.ClusterID = from.ClusterID
	tracks, err := from.Tracks(ctx)
	for _, t := range tracks {
		if t.Timeline == except || len(t.Periods) == 0 {
			continue
		}
		m, failed := r.within(ctx, from, t.Periods[len(t.Periods)-1], newest)
		if failed == nil {
			failed = r.advance(ctx, m, func(*fsm.Applied) error { return nil })
			numbers = append(numbers, m.state.Invoices.NextNumbers()...)
		}
		if errors.Is(failed, backup.ErrUnavailable) {
			err = failed
		} else if failed != nil {
			log.Warn("the invoice numbers of a timeline are not completely known", "timeline", t.Timeline, "err", failed)
		}
	}
	return numbers, err
}

// Rehearse restores a moment in memory with the keys of a node, and returns the state. The second result has the
// manifest of its base, and the doubts. Rehearse writes nothing, so the node may be running.
func Rehearse(ctx context.Context, file config.Config, from Source, log *slog.Logger) (*fsm.State, Recovered, error) {
	r, err := readRecovery(file, log)
	if err != nil {
		return nil, Recovered{}, err
	}
	m, _, err := r.checkedMoment(ctx, from)
	if err == nil {
		err = r.advance(ctx, m, func(*fsm.Applied) error { return nil })
	}
	if err == nil && from.Storage != nil {
		err = cmp.Or(r.checkSegments(ctx, from.Storage, m), r.readSegments(ctx, from.Storage, m))
	}
	return m.state, Recovered{Manifest: m.manifest, Doubts: r.out.Doubts}, err
}

func (r *recovery) repository(s backup.Storage) backup.Repository {
	repository := backup.NewRepository(r.id.ClusterID, r.secret, func() [][]byte { return r.keys })
	repository.Storage = s
	return repository
}

// find returns the moment that a source selects.
func (r *recovery) find(ctx context.Context, from Source) (moment, error) {
	if from.Storage == nil {
		return r.verified(func() (io.ReadCloser, error) { return os.Open(from.File) })
	}
	repository, until := r.repository(from.Storage), newest
	if !from.At.IsZero() {
		until = core.Time(from.At.UnixMicro())
	}
	tracks, err := repository.Tracks(ctx)
	if err != nil {
		return moment{}, err
	}
	if len(tracks) == 0 {
		return moment{}, fmt.Errorf("%w: the storage holds no backup of cluster %s", ErrNoMoment, r.id.ClusterID)
	}
	periods := backup.PeriodsOf(tracks)
	heads, err := repository.Heads(ctx, slices.DeleteFunc(tracks, func(t backup.Track) bool {
		return from.Timeline != "" && from.Timeline != t.String() || until != newest && !slices.ContainsFunc(t.Periods, covers(until))
	}))
	switch {
	case err != nil:
		return moment{}, err
	case len(heads) == 0:
		return moment{}, fmt.Errorf("%w: the backup does not cover this time or timeline", ErrNoMoment)
	case len(heads) > 1:
		return moment{}, &Ambiguity{heads}
	}
	m, err := r.momentOf(ctx, repository, heads[0], until)
	m.periods, m.latest = periods, until == newest && err == nil && m.period.To == periods[len(periods)-1].To
	return m, err
}

func covers(at core.Time) func(backup.Period) bool {
	return func(p backup.Period) bool { return p.From <= at && at <= p.To }
}

// momentOf returns the newest stored moment of a timeline, or the moment at a time that one of its periods covers.
func (r *recovery) momentOf(ctx context.Context, from backup.Repository, t backup.Track, until core.Time) (moment, error) {
	if until != newest {
		return r.within(ctx, from, t.Periods[slices.IndexFunc(t.Periods, covers(until))], until)
	}
	p, err := t.End()
	if err != nil {
		return moment{}, err
	}
	return r.within(ctx, from, p, until)
}

// within returns a moment of a period. If the nearest base is damaged, or lacks history that the log has, it uses an
// earlier base and more of the log.
func (r *recovery) within(ctx context.Context, from backup.Repository, p backup.Period, until core.Time) (best moment, failure error) {
	fewest := uint64(math.MaxUint64)
	for _, base := range slices.Backward(p.Bases) {
		if base.At > until || fewest == 0 {
			continue
		}
		m, err := r.verified(func() (io.ReadCloser, error) { return from.OpenBase(ctx, base) })
		if err == nil && (m.manifest.Index != base.Last || m.manifest.Generation > base.Generation) {
			err = fmt.Errorf("%w: a snapshot has been renamed", backup.ErrDamaged)
		}
		if err == nil && best.state != nil { // an earlier base helps only if its additional log is intact
			err = from.Replay(ctx, p, base, core.Time(best.manifest.At.UnixMicro()), nil, func(cluster.Entry) error { return nil })
		}
		if failure = err; backup.Defective(err) || errors.Is(err, backup.ErrForeign) && best.state != nil {
			r.log.Warn("a snapshot in the backup cannot be used", "index", base.Last, "err", err)
			continue
		} else if err != nil {
			return moment{}, err
		}
		m.repository, m.period, m.base, m.until = from, p, base, until
		if rows, err := m.onlyInLog(ctx, from, p); err != nil {
			return m, err
		} else if rows < fewest {
			best, fewest = m, rows
		}
	}
	if best.state != nil {
		return best, nil
	}
	return best, failure
}

// onlyInLog counts the rows that a restore from this base would lose, and that an earlier base and the log may have. A base
// can reach the storage before the segments that it names.
func (m moment) onlyInLog(ctx context.Context, from backup.Repository, p backup.Period) (uint64, error) {
	const sealedWithin = 24 * time.Hour
	absent, err := from.Absent(ctx, m.sealed)
	rows := uint64(m.manifest.Missing)
	for _, g := range absent {
		if g.Booked.Add(sealedWithin) >= p.From {
			rows += g.Rows()
		}
	}
	return rows, err
}

// verified reads a whole base and returns its moment.
func (r *recovery) verified(open func() (io.ReadCloser, error)) (moment, error) {
	m := moment{open: open}
	in, err := open()
	if err != nil {
		return m, err
	}
	defer in.Close()
	if m.manifest, m.state, err = Inspect(in, r.keys); err == nil && m.manifest.ClusterID != r.id.ClusterID {
		err = fmt.Errorf("%w: it belongs to cluster %s, but this is cluster %s", backup.ErrForeign, m.manifest.ClusterID, r.id.ClusterID)
	}
	if err == nil {
		m.sealed, m.before = m.state.History.Catalogue(), map[[32]byte]core.Time{}
	}
	return m, err
}

// advance applies the log of a moment to its state, and passes the output of each entry to store.
func (r *recovery) advance(ctx context.Context, m moment, store func(*fsm.Applied) error) error {
	return m.replay(ctx, func(e cluster.Entry) error {
		entry, err := replica.Decode(e)
		if err != nil {
			return err
		}
		for _, c := range entry.Commands {
			if put, ok := c.Body.(*history.PutSegment); ok && put.Replaces != put.Segment.Sum {
				m.before[put.Segment.Sum] = cmp.Or(m.before[put.Segment.Sum], m.state.At())
			}
		}
		applied, err := r.apply(m.state, e.Index, entry)
		if err != nil {
			return err
		}
		return store(&applied)
	})
}

// apply applies a log entry to a state, outside a running node.
func (r *recovery) apply(state *fsm.State, index uint64, entry fsm.Entry) (applied fsm.Applied, _ error) {
	if err := replica.Replayable(r.features, state.Level()); err != nil {
		return applied, err
	}
	if err := contain.Do(r.log, "recovery", func() { applied = state.Apply(index, entry) }); err != nil {
		return applied, fmt.Errorf("log entry %d: %w", index, err)
	}
	return applied, replica.LeftBehind(entry.Commands, applied.Results)
}

// checkSegments returns an error if a continuous backup lacks sealed history of a moment whose log has been applied.
func (r *recovery) checkSegments(ctx context.Context, from backup.Storage, m moment) error {
	absent, err := r.repository(from).Absent(ctx, m.state.History.Catalogue())
	absent = slices.DeleteFunc(absent, func(g *history.Segment) bool {
		return g.Revision == 0 && g.First > m.sealed.Sealed(g.Stream) // the base and the log have its rows
	})
	if err != nil || len(absent) == 0 {
		return err
	}
	complete := newest
	for _, g := range absent {
		complete = min(complete, m.before[g.Sum])
	}
	err = fmt.Errorf("the backup lacks %d files of the history, such as %s", len(absent), absent[0].Name())
	if complete != 0 {
		err = fmt.Errorf("%w; a restore to %s does not need them", err, complete.Std().Format(time.RFC3339Nano))
	}
	return err
}

// readSegments downloads and decrypts the segments of a moment's base.
func (r *recovery) readSegments(ctx context.Context, from backup.Storage, m moment) error {
	for _, g := range m.sealed.All() {
		if g.Lost {
			continue
		}
		in, err := r.repository(from).Open(ctx, g)
		if errors.Is(err, backup.ErrUnavailable) {
			return err
		} else if err != nil {
			return fmt.Errorf("the sealed history cannot be read: %w; if pki/names.key is right, delete that object, and a running "+
				"cluster uploads it again within an hour", err)
		}
		in.Close()
	}
	return nil
}
