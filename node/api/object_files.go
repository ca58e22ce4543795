package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/chaos/contain"
	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/dids"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
	"tandem/fsm/table"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/sheet"
	"tandem/node/client"
	"tandem/node/office/objectfile"
	"tandem/node/office/tabular"
)

// objectFileRules describes the file of every import of objects.
const objectFileRules = "The body is a CSV or XLSX file. Its header row names the columns, as in an export. " +
	"Existing objects keep the settings that have no column. The whole file is checked before anything is changed. "

// addObjectFiles adds the import and the export of phones, areas and exchange rates. The roles are those that may change
// the objects.
func (s *server) addObjectFiles(api huma.API, tag string, path client.ObjectFiles, kind objectfile.Kind, roles ...string) {
	name := core.Plural(kind.Entity.Name())
	id := strings.ReplaceAll(name, " ", "-")
	op := openapi.Operation(api, http.MethodPost, string(path)+"/import", "import-"+id, "Add or change "+name+" from a file", roles...)
	openapi.Register(api, s.takingFile(openapi.Tagged(tag, op), objectFileRules),
		func(ctx context.Context, in *importObjects) (*object[client.ObjectImport], error) {
			done, err := s.importFile(ctx, kind, in, func(s *server, file *objectfile.Reader) (client.ObjectImport, error) {
				return s.importObjects(ctx, kind, file)
			})
			return &object[client.ObjectImport]{Index: done.Index, Body: done}, err
		})
	s.addObjectExport(api, openapi.Tagged(tag, openapi.Operation(api, http.MethodGet, string(path)+"/export", "export-"+id, "Export all "+name+" as CSV")), kind)
}

type importObjects struct {
	Keyed
	client.ObjectFileQuery
}

// importFile opens an uploaded file of objects, and passes it to run. In a dry run, run gets a server with a copy of the state.
func (s *server) importFile(ctx context.Context, kind objectfile.Kind, in *importObjects,
	run func(*server, *objectfile.Reader) (client.ObjectImport, error),
) (out client.ObjectImport, _ error) {
	content, err := uploaded(ctx, client.MaxObjectFile)
	if err != nil {
		return out, err
	}
	file, err := objectfile.Open(client.FileOf(content), kind, in.ObjectFileQuery)
	if err != nil {
		return out, unimportable(err)
	}
	if in.DryRun {
		var copied uint64
		copied, err = s.onCopy(ctx, func(s *server) (err error) {
			out, err = run(s, file)
			return err
		})
		out.Index = copied
	} else {
		out, err = run(s, file)
	}
	out.Skipped, out.DryRun = file.Skipped, in.DryRun
	return out, err
}

func unimportable(err error) error {
	return sheet.Unreadable(err, "correct the file, or describe its format, and import it again")
}

// interrupted adds to the error of a commit how far an import has come.
func (s *server) interrupted(err error, line int) error {
	if p, ok := errors.AsType[*problem.Error](err); ok && s.within == nil {
		return p.WithHint("the rows before line %d have been imported; import the file again to continue", line)
	}
	return err
}

// inBatches converts the rows of a file, and calls f with up to size of them and their line numbers.
func inBatches[T any](file *objectfile.Reader, size int, f func([]T, []int) error, convert func(objectfile.Row) (T, error)) error {
	var items []T
	var lines []int
	var failed error
	err := file.Each(func(row objectfile.Row) error {
		item, err := convert(row)
		if items, lines = append(items, item), append(lines, row.Line); err == nil && len(items) == size {
			failed, items, lines = f(items, lines), nil, nil
		}
		return cmp.Or(err, failed)
	})
	if err != nil || len(items) == 0 {
		return cmp.Or(failed, err)
	}
	return f(items, lines)
}

// concurrentPuts is how many rows of an import are committed at once. They share log entries, and are few enough not to
// delay calls.
const concurrentPuts = 16

// importObjects reads a file twice: once to check all rows, and once to commit those that change an object.
func (s *server) importObjects(ctx context.Context, kind objectfile.Kind, file *objectfile.Reader) (out client.ObjectImport, err error) {
	now := core.Time(time.Now().Truncate(time.Second).UnixMicro())
	convert := func(row objectfile.Row) (rowChange, error) { return s.changeOf(ctx, kind, file, row, now) }
	var plan fsm.Plan
	err = file.Each(func(row objectfile.Row) error {
		c, err := convert(row)
		if err != nil {
			return err
		}
		if command, err := fsm.AppendBody(nil, "", c.put); err != nil || len(command) > wire.MaxCommand {
			return cmp.Or(err, fmt.Errorf("the row is too large: the settings of one object can have %d KiB", wire.MaxCommand>>10))
		}
		s.cfg.State.View(func(st *fsm.State) {
			if o := plan.Add(st, c.change.By, c.put); o.Code != core.OK {
				err = errors.New(o.Detail)
			}
			out.Rows, out.New, out.Index = out.Rows+1, plan.New, st.Index()
		})
		return cmp.Or(err, ctx.Err())
	})
	if err == nil {
		err = inBatches(file, concurrentPuts, func(changes []rowChange, lines []int) error {
			index, err := s.commitRows(ctx, changes)
			out.Index = max(out.Index, index)
			return s.interrupted(err, lines[0])
		}, convert)
		s.cfg.Operator.Spread(ctx)
		if errors.Is(err, tabular.ErrUnreadable) { // an object has changed since the check
			return out, problem.New(http.StatusConflict, client.CodeConflict, "%s", sheet.ReasonOf(err)).WithHint("some rows have been imported; import the file again")
		}
	}
	if err != nil {
		return out, unimportable(err)
	}
	return out, nil
}

// rowChange is the command for one row of a file.
type rowChange struct {
	change    fsm.Change
	put       *fsm.Put
	unchanged bool
}

// changeOf returns the command that gives an object the settings in a row.
func (s *server) changeOf(ctx context.Context, kind objectfile.Kind, file *objectfile.Reader, row objectfile.Row, now core.Time) (rowChange, error) {
	about := core.Subject{Kind: kind.Entity.Kind, ID: row.ID}
	c := rowChange{change: fsm.Change{By: authorOf(ctx), If: fsm.IfCurrent}}
	var old, next core.Record
	s.cfg.State.View(func(st *fsm.State) {
		old, next, c.change.Revision = st.Record(about), st.Record(about), st.Access.Revision(about)
	})
	if old == nil {
		next, c.change.If, c.change.Revision = kind.Entity.New(row.ID), fsm.IfNew, 0
	}
	settings := schema.Of(next)
	if err := row.Fill(settings); err != nil {
		return c, err
	}
	if err := settings.Where(func(f *schema.Field) bool { return slices.Contains(file.Only, f.Number) }).Check(); err != nil {
		return c, err
	}
	switch next := next.(type) {
	case *directory.Phone:
		if err := s.sealPassword(next, row.Password, false); err != nil {
			return c, fmt.Errorf("password: %w", err)
		}
	case *rates.ExchangeRate:
		if next.Value == 0 {
			return c, errors.New("value: must be above zero")
		}
		if old != nil && file.Has("value") && !file.Has("changes") { // today's rates must not apply to past calls
			*next = old.(*rates.ExchangeRate).Changed(now, next.Value)
		}
	}
	if c.put = (&fsm.Put{Record: next}); old == nil {
		return c, nil
	}
	before := schema.Of(old)
	differing := settings.Unlike(before)
	// A password counts as changed whenever it is given, because the result would otherwise confirm a guess.
	changed := settings.Where(func(f *schema.Field) bool { return f.Secret && row.Password != "" || slices.Contains(differing, f) })
	for _, f := range changed {
		if was := before.Numbered(f.Number); lifted(about.Kind, was, f) {
			return c, fmt.Errorf("%s: an import does not lift the restriction %s: change %s itself, or skip the column (--ignore-column %[1]s)", f.Name, was.String(), about)
		}
	}
	if c.unchanged = len(changed) == 0; !c.unchanged {
		c.put = fsm.Patch(about, changed)
	}
	return c, nil
}

// lifted reports whether a change of a setting clears a restriction, or removes one of the items that the setting blocks.
func lifted(kind core.SubjectKind, old, next *schema.Field) bool {
	if !old.IsSet() || access.EnforcerOf(kind, old) == access.NoRestriction {
		return false
	}
	if !access.ListsBlocks(kind, old) && !strings.HasSuffix(old.Name, "_blacklist") {
		return !next.IsSet()
	}
	kept := slices.Sorted(strings.SplitSeq(next.String(), ","))
	return slices.ContainsFunc(strings.Split(old.String(), ","), func(item string) bool { return !number.Listed(kept, item) })
}

// commitRows commits the changes of several rows at once. It returns the highest log index and the first error.
func (s *server) commitRows(ctx context.Context, rows []rowChange) (index uint64, _ error) {
	results, errs := make([]fsm.Result, len(rows)), make([]error, len(rows))
	var all contain.Group
	for i, row := range rows {
		if !row.unchanged {
			all.Go(func() { results[i], errs[i] = s.proposeChange(ctx, "", row.change, row.put) })
		}
	}
	all.Wait()
	for i, r := range results {
		index = max(index, r.Index)
		s.noteOutcome(ctx, nil, fsm.Result{Unchanged: rows[i].unchanged}, nil)
	}
	return index, cmp.Or(errs...)
}

// addObjectExport registers the operation that streams all objects of a kind as CSV.
func (s *server) addObjectExport(api huma.API, op huma.Operation, kind objectfile.Kind) {
	op.Responses["200"] = &huma.Response{Description: "The file", Content: map[string]*huma.MediaType{sheet.CSVType: {}}}
	huma.Register(api, op, func(context.Context, *Reading) (*huma.StreamResponse, error) {
		row := kind.Entity.New("")
		shown := schema.Of(row).Where(func(f *schema.Field) bool { return !f.Secret })
		return &huma.StreamResponse{Body: func(ctx huma.Context) {
			ctx.SetHeader("Content-Type", sheet.CSVType)
			ctx.SetHeader("Content-Disposition", `attachment; filename="`+strings.TrimPrefix(kind.Entity.Path, "/")+`.csv"`)
			text := tabular.AppendCSV(nil, kind.Header(shown))
			for after, more := "", true; more; text = text[:0] {
				records, states := s.objectPage(kind.Entity, after)
				for i, r := range records {
					after = r.Subject().ID
					core.Overwrite(row, r)
					text = tabular.AppendCSV(text, kind.Cells(after, states[i], shown))
				}
				_, err := ctx.BodyWriter().Write(text) // an error means that the client has gone
				more = err == nil && len(records) == table.MaxPage
			}
		}}, nil
	})
}

// objectPage returns a page of records, and the state of those that are DIDs.
func (s *server) objectPage(e *core.Entity, after string) (records []core.Record, states []string) {
	s.cfg.State.View(func(st *fsm.State) {
		records = st.Records(e, after, table.MaxPage)
		states = make([]string, len(records))
		for i, r := range records {
			if did, ok := r.(*dids.DID); ok {
				states[i] = st.DIDs.StatusOf(did).String()
			}
		}
	})
	return records, states
}
