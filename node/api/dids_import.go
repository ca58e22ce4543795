package api

import (
	"context"

	"tandem/fsm"
	"tandem/fsm/dids"
	"tandem/fsm/schema"
	"tandem/node/client"
	"tandem/node/office/objectfile"
	"tandem/node/office/tabular"
)

// importDIDs reads the file twice, so that it never holds a million rows in memory: once to check all rows, and once to
// commit them in batches.
func (s *server) importDIDs(ctx context.Context, in *importObjects) (*object[client.DIDImport], error) {
	done, err := s.importFile(ctx, objectfile.DIDs(), in, func(s *server, file *objectfile.Reader) (client.ObjectImport, error) {
		out, changes, err := s.checkDIDFile(file)
		if err != nil {
			return out, unimportable(err)
		}
		if !changes {
			s.noteUnchanged(ctx)
			return out, nil
		}
		err = eachDIDBatch(file, func(rows []dids.DID, lines []int) error {
			r, err := s.commit(ctx, "", &dids.Import{Rows: rows, Only: file.Only})
			out.Index = r.Index
			return s.interrupted(err, lines[0])
		})
		return out, err
	})
	return &object[client.DIDImport]{Index: done.Index, Body: client.DIDImport(done)}, err
}

// checkDIDFile checks all rows of a file against the inventory, and reports whether any row would change it. It holds the state's
// lock for one batch at a time.
func (s *server) checkDIDFile(file *objectfile.Reader) (out client.ObjectImport, changes bool, _ error) {
	plan := dids.ImportPlan{Only: file.Only}
	err := eachDIDBatch(file, func(rows []dids.DID, lines []int) (err error) {
		s.cfg.State.View(func(st *fsm.State) {
			for i := 0; i < len(rows) && err == nil; i++ {
				if err = plan.Add(st.DIDs, &rows[i]); err != nil {
					err = tabular.Unreadable("line %d: %w", lines[i], err)
				}
			}
			out.Rows, out.Index = out.Rows+len(rows), st.Index()
		})
		return err
	})
	if err != nil {
		return out, false, err
	}
	if err := plan.Check(); err != nil {
		return out, false, tabular.Unreadable("%w", err)
	}
	out.New = plan.New
	return out, plan.Changes, nil
}

// eachDIDBatch calls f with as many rows as fit into one command, and with their line numbers.
func eachDIDBatch(file *objectfile.Reader, f func(rows []dids.DID, lines []int) error) error {
	var did dids.DID
	settings := schema.Of(&did)
	return inBatches(file, dids.MaxImportRows, f, func(row objectfile.Row) (dids.DID, error) {
		did = dids.DID{Number: row.ID}
		err := row.Fill(settings)
		return did, err
	})
}
