package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"tandem/billing"
	"tandem/cluster"
	"tandem/cluster/store"
	"tandem/fsm"
	"tandem/node/data/cdr"
	"tandem/node/data/replica"
	"tandem/node/host/datadir"
)

// LostPayment is a payment or a correction that was made after a backup, and that a
// restored cluster does not have: somebody has to make it again.
type LostPayment struct {
	Seq      uint64         `json:"seq"` // in the old generation
	At       time.Time      `json:"at"`
	Kind     string         `json:"kind"`
	Debit    string         `json:"debit"`
	Credit   string         `json:"credit"`
	Amount   billing.Amount `json:"amount"`
	Currency string         `json:"currency"`
	Memo     string         `json:"memo,omitempty"`
	Actor    string         `json:"actor,omitempty"`
}

// maxLost bounds the transfers behind a backup that are looked at in one directory.
const maxLost = 1 << 20

// ErrNoSurvivor means that a directory has nothing of a node.
var ErrNoSurvivor = errors.New("holds no node's data")

// lost finds the payments behind the last transfer of a backup in the data
// directories that are left of the old generation. What no directory has is known to
// nobody.
func (r *recovery) lost(survivors []string, last uint64) error {
	found := map[uint64]LostPayment{}
	for _, dir := range survivors {
		_, moved, err := r.transfersOf(dir, last)
		if err != nil {
			return fmt.Errorf("%s: %w", dir, err)
		}
		for _, t := range moved {
			if t.Kind == fsm.TransferPayment || t.Kind == fsm.TransferAdjustment {
				found[t.Seq] = LostPayment{
					Seq: t.Seq, At: t.At.Std(), Kind: t.Kind.String(), Debit: t.Debit, Credit: t.Credit,
					Amount: t.Amount, Currency: t.Currency, Memo: t.Memo, Actor: t.Actor,
				}
			}
		}
	}
	for _, p := range found {
		r.out.Lost = append(r.out.Lost, p)
	}
	slices.SortFunc(r.out.Lost, func(a, b LostPayment) int { return cmp.Compare(a.Seq, b.Seq) })
	return nil
}

// transfersOf returns the last transfer that a stopped node knows, and those behind a
// sequence. Its newest rows may be in its log only, so it writes them down as it would
// have done at its next start; nothing else in the directory changes.
func (r *recovery) transfersOf(dir string, behind uint64) (last uint64, moved []fsm.Transfer, err error) {
	if used, err := store.Used(dir); err != nil || used == "" {
		return 0, nil, errors.Join(ErrNoSurvivor, err)
	}
	log, snapshots, err := store.Open(dir)
	if err != nil {
		return 0, nil, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	rows, err := cdr.Open(filepath.Join(dir, datadir.DirCDRs), r.log)
	if err != nil {
		return 0, nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	written := make(chan error, 1)
	go func() { written <- rows.Run(ctx) }()
	defer func() {
		stop()
		err = errors.Join(err, <-written)
	}()
	old := replica.New(fsm.Config{HashKey: datadir.HashKey(r.secret)}, rows, r.log)
	if err := cluster.Replay(cluster.Remains{ClusterID: r.id.ClusterID, Log: log, Stable: log, Snapshots: snapshots}, old); err != nil {
		return 0, nil, err
	}
	old.View(func(s *fsm.State) { last = s.Counts().Transfers })
	if last <= behind {
		return last, nil, nil
	}
	_, moved, err = rows.Range(ctx, cdr.Span{}, cdr.Span{First: behind + 1, Last: last}, maxLost)
	return last, moved, err
}
