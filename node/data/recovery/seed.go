package recovery

import (
	"log/slog"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
)

// Seed fills a new cluster with past activity, for use in demonstrations. It calls the given function, which applies
// log entries to an empty state machine. The resulting state and records are written to the first node's empty data
// directory, as if restored from a backup.
func Seed(file config.Config, history func(apply func(fsm.Entry) (fsm.Applied, error)) error) error {
	r, err := openRecovery(file, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	r.out.Generation = r.id.Generation
	_, err = r.run(func() error {
		r.machine.begun = true // there is no previous generation to end
		state := fsm.New(fsm.Config{HashKey: datadir.HashKey(r.secret)})
		err := history(func(e fsm.Entry) (fsm.Applied, error) {
			applied := state.Apply(state.Index()+1, e)
			return applied, r.cdrs.Append(&applied)
		})
		if err != nil {
			return err
		}
		return r.startFrom(state, cluster.BackupHead{Index: state.Index(), At: int64(state.At())})
	})
	return err
}
