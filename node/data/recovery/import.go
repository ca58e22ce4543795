package recovery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"syscall"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/exports"
	"tandem/node/data/export"
	"tandem/node/data/secrets"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/durable"
)

// Importing holds an operator's choices for [Import].
type Importing struct {
	export.Target // Import sets the vault and the hash key
	Original      Original
	Meet          Meeting
}

// Import starts a new generation of a cluster from an export, in the empty data directory of a node created by "tandem
// init". Unlike a backup, the export may come from any cluster. Nothing is written before the whole export has been
// checked. If the import is interrupted, the node does not start until an import has succeeded.
func Import(ctx context.Context, file config.Config, from *export.Files, how Importing, log *slog.Logger) (Recovered, error) {
	r, err := readRecovery(file, log)
	if err != nil {
		return Recovered{}, err
	}
	if used, err := r.dir.Used(); (used != "" || err != nil) && r.dir.CheckImport() == nil {
		return Recovered{}, errors.Join(fmt.Errorf("%s: %w", used, ErrDataThere), err)
	}
	if how.Vault, err = secrets.NewVault(r.keys); err != nil {
		return Recovered{}, err
	}
	how.HashKey, r.original = datadir.HashKey(r.secret), how.Original
	in, err := export.Read(ctx, from, how.Target)
	if err == nil {
		err = r.lookForOriginal(ctx, how.Meet, nil)
	}
	if err != nil {
		return Recovered{}, err
	}
	marker, err := r.beginImport()
	if err != nil {
		return Recovered{}, err
	}
	defer marker.Close()
	r.out.Generation = max(r.id.Generation, from.Manifest.Source.Generation) + 1
	out, err := r.run(func() error {
		if err := in.StoreHistory(ctx, r.cdrs); err != nil {
			return err
		}
		head := cluster.BackupHead{Index: in.Index, At: int64(in.At)}
		return r.recover(io.MultiReader(bytes.NewReader(head.Bytes()), &in.Snapshot))
	})
	if err != nil {
		return Recovered{}, err
	}
	out.Imported, out.Warnings = &in.Counts, importWarnings(from)
	r.machine.View(func(s *fsm.State) {
		out.Warnings = append(out.Warnings, sinkWarnings(s.Exports.Sinks(), file.Node.Name)...)
		if off := s.Standing().Off; off != 0 {
			out.Warnings = append(out.Warnings, "These duties are off until you run tandem cluster branch resume: "+strings.Join(off.Names(), ", "))
		}
	})
	return out, errors.Join(os.Remove(marker.Name()), durable.SyncDir(r.dir.Root))
}

// beginImport creates and locks the file that keeps the node from starting. It deletes what an interrupted import has
// written, which no node can have used.
func (r *recovery) beginImport() (_ *os.File, err error) {
	again := r.dir.CheckImport() != nil
	if _, err := r.dir.ClaimFormat(); err != nil {
		return nil, err
	}
	if used, err := r.dir.Used(); (used != "" || err != nil) && !again { // a node has started during the checks
		return nil, errors.Join(fmt.Errorf("%s: %w", used, ErrDataThere), err)
	}
	marker, err := os.OpenFile(r.dir.Path(datadir.FileImport), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	if err = syscall.Flock(int(marker.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("another import is running: %w", err), marker.Close())
	}
	err = durable.SyncDir(r.dir.Root)
	for used := r.dir.Path(fileBegun); err == nil && used != ""; {
		if err = os.RemoveAll(used); err == nil {
			used, err = r.dir.Used()
		}
	}
	if err != nil {
		return nil, errors.Join(err, marker.Close())
	}
	return marker, nil
}

// importWarnings returns what the operator must know after an import.
func importWarnings(from *export.Files) []string {
	all := []string{"No invoice is issued until you confirm the next numbers: tandem invoice numbers"}
	if from.ByHand() {
		return all
	}
	all = append(all, "Calls, payments and changes on the source after the log time above are not included.",
		"Sign in with a user or token of the source. The password and token that tandem init has shown work only if the source had no token.",
		"The export has no recordings. Download those that you need before you delete the source's keys.",
		"This cluster has no backup yet. Take one now.")
	if n := from.Manifest.Calls; n > 0 {
		all = append(all, fmt.Sprintf("Calls in progress during the export: %d. Only the source has their charges.", n))
	}
	return append(all, from.Manifest.Warnings...)
}

// sinkWarnings names the sinks that are bound to another node than the importing node. A node's configuration does not have
// the names of the other nodes, so only the operator knows whether they exist.
func sinkWarnings(sinks []exports.Sink, node string) (all []string) {
	for _, k := range sinks {
		if k.Node != "" && k.Node != node {
			all = append(all, fmt.Sprintf("Sink %q runs only on node %q. If this cluster has no node of that name, run: "+
				"tandem cdr sink set %[1]s --node NODE", k.ID, k.Node))
		}
	}
	return all
}
