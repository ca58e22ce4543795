package api

import (
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/dids"
	"tandem/fsm/schema"
	"tandem/fsm/table"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/sheet"
	"tandem/node/client"
	"tandem/node/office/tabular"
)

// maxDIDFile is the size limit of an imported file in bytes. It is enough for the export of a full inventory.
const maxDIDFile = 192 << 20

// The columns that are not settings. An import ignores the state.
const numberColumn, stateColumn = "number", "state"

// didFile reads the rows of a CSV file of DIDs.
type didFile struct {
	csv    *csv.Reader
	row    dids.DID        // the row being read
	number int             // index of the column with the number
	fields []*schema.Field // the setting of row that each column holds; nil for other columns
	only   []uint16        // the numbers of those settings
}

func openDIDFile(content []byte) (*didFile, error) {
	content = bytes.TrimPrefix(content, []byte("\uFEFF"))
	f := &didFile{csv: csv.NewReader(bytes.NewReader(content)), number: -1}
	if first, _, _ := bytes.Cut(content, []byte("\n")); bytes.ContainsRune(first, ';') {
		f.csv.Comma = ';'
	}
	names, err := f.csv.Read()
	if err != nil {
		return nil, errors.New("the file is empty, or its first line is not CSV")
	}
	settings := schema.Of(&f.row)
	for i, name := range names {
		names[i] = strings.ToLower(strings.TrimSpace(name))
		setting := settings.Named(names[i])
		switch {
		case slices.Contains(names[:i], names[i]):
			return nil, fmt.Errorf("line 1: there are two columns named %.64q", name)
		case names[i] == numberColumn:
			f.number = i
		case setting != nil:
			f.only = append(f.only, setting.Number)
		case names[i] != stateColumn:
			return nil, fmt.Errorf("line 1: column %.64q is unknown: name the columns as in an export, such as number, supplier and monthly_fee", name)
		}
		f.fields = append(f.fields, setting)
	}
	if f.number < 0 {
		return nil, errors.New("line 1: the column number is missing")
	}
	return f, nil
}

// batch returns the next rows and their line numbers. It returns no rows at the end of the file.
func (f *didFile) batch() (rows []dids.DID, lines []int, _ error) {
	for len(rows) < dids.MaxImportRows {
		cells, err := f.csv.Read()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, nil, err
		}
		line, _ := f.csv.FieldPos(0)
		f.row = dids.DID{Number: strings.TrimPrefix(strings.TrimSpace(cells[f.number]), "+")}
		for i, setting := range f.fields {
			if text := strings.TrimSpace(cells[i]); setting != nil && text != "" {
				if err := setting.Parse(text); err != nil {
					return nil, nil, fmt.Errorf("line %d: %w", line, err)
				}
			}
		}
		rows, lines = append(rows, f.row), append(lines, line)
	}
	return rows, lines, nil
}

type importDIDs struct {
	Keyed
	DryRun bool `query:"dry_run" doc:"Only check the file"`
}

// importDIDs reads the file twice, so that it never holds a million rows in memory: once to check all rows, and once to
// commit them in batches.
func (s *server) importDIDs(ctx context.Context, in *importDIDs) (*object[client.DIDImport], error) {
	content, err := uploaded(ctx, maxDIDFile)
	if err != nil {
		return nil, err
	}
	out, err := s.checkDIDFile(content)
	if err != nil {
		return nil, problem.New(http.StatusUnprocessableEntity, client.CodeInvalid, "%v (nothing was changed)", err).WithHint("correct the file and import it again")
	}
	f, _ := openDIDFile(content) // check has read the whole file without an error
	for out.DryRun = in.DryRun; !in.DryRun; {
		rows, lines, _ := f.batch()
		if len(rows) == 0 {
			break
		}
		r, err := s.commit(ctx, "", &dids.Import{Rows: rows, Only: f.only})
		if p, ok := errors.AsType[*problem.Error](err); ok {
			return nil, p.WithHint("the rows before line %d have been imported; import the file again to continue", lines[0])
		} else if err != nil {
			return nil, err
		}
		out.Index = r.Index
	}
	return &object[client.DIDImport]{Index: out.Index, Body: out}, nil
}

// checkDIDFile checks all rows of a file against the inventory. It holds the state's lock for one batch at a time.
func (s *server) checkDIDFile(content []byte) (out client.DIDImport, _ error) {
	f, err := openDIDFile(content)
	if err != nil {
		return out, err
	}
	for plan := (dids.ImportPlan{Only: f.only}); ; {
		rows, lines, err := f.batch()
		if err != nil {
			return out, err
		}
		if out.Rows += len(rows); out.Rows == 0 {
			return out, errors.New("the file has no rows")
		} else if len(rows) == 0 {
			return out, plan.Check()
		}
		s.cfg.State.View(func(st *fsm.State) {
			for i := 0; i < len(rows) && err == nil; i++ {
				if err = plan.Add(st.DIDs, &rows[i]); err != nil {
					err = fmt.Errorf("line %d: %w", lines[i], err)
				}
			}
			out.New, out.Index = plan.New, st.Index()
		})
		if err != nil {
			return out, err
		}
	}
}

func (s *server) exportDIDs(_ context.Context, _ *Reading) (*huma.StreamResponse, error) {
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		ctx.SetHeader("Content-Type", sheet.CSVType)
		ctx.SetHeader("Content-Disposition", `attachment; filename="dids.csv"`)
		var row dids.DID
		settings, cells := schema.Of(&row), []string{numberColumn, stateColumn}
		for _, f := range settings {
			cells = append(cells, f.Name)
		}
		text := tabular.AppendCSV(nil, cells)
		for after, more := "", true; more; text = text[:0] {
			rows, states := s.didPage(after)
			for i := range rows {
				row, cells = rows[i], append(cells[:0], rows[i].Number, states[i].String())
				for _, f := range settings {
					cells = append(cells, "")
					if f.IsSet() {
						cells[len(cells)-1] = f.String()
					}
				}
				text, after = tabular.AppendCSV(text, cells), row.Number
			}
			_, err := ctx.BodyWriter().Write(text) // an error means that the client has gone
			more = err == nil && len(rows) == table.MaxPage
		}
	}}, nil
}

func (s *server) didPage(after string) (rows []dids.DID, states []dids.Status) {
	s.cfg.State.View(func(st *fsm.State) {
		for _, r := range st.Records(&dids.Entity, after, table.MaxPage) {
			n := r.(*dids.DID)
			rows, states = append(rows, *n), append(states, st.DIDs.StatusOf(n))
		}
	})
	return rows, states
}
