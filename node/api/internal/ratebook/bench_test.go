package ratebook

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/rates"
)

// replica applies commands at once, after encoding and decoding them as the log would.
type replica struct {
	state *fsm.State
}

func (r *replica) View(f func(*fsm.State)) { f(r.state) }

func (r *replica) commit(_ context.Context, _ string, body core.Body) (fsm.Result, error) {
	data, err := fsm.AppendBody(nil, "", body)
	if err == nil {
		_, body, err = fsm.DecodeBody(data)
	}
	if err != nil {
		return fsm.Result{}, err
	}
	result := r.state.Apply(r.state.Index()+1, fsm.Entry{At: now(), Commands: []core.Command{{Body: body}}}).Results[0]
	if result.Code != core.OK {
		err = fmt.Errorf("%s: %s", result.Code, result.Detail)
	}
	return result, err
}

// BenchmarkImport imports a US deck of 200,000 rows into an empty table, with the pauses between its chunks.
func BenchmarkImport(b *testing.B) {
	for _, columns := range []string{"Rate", "Interstate,Intrastate,Indeterminate"} {
		var file strings.Builder
		file.WriteString("NPANXX," + columns + ",Increment\n")
		for i := range 200_000 {
			fmt.Fprint(&file, 200_000+3*i)
			for j := range strings.Count(columns, ",") + 1 {
				fmt.Fprintf(&file, ",0.%05d", 1+(i*7919+j*31)%9000)
			}
			file.WriteString(",6/6\n")
		}
		b.Run(fmt.Sprint("prices=", strings.Count(columns, ",")+1), func(b *testing.B) {
			for b.Loop() {
				r := &replica{state: fsm.New(fsm.Config{})}
				book := Book{State: r, Propose: r.commit, Commit: r.commit, CommitWithRetry: func(ctx context.Context, key string, body core.Body) error {
					_, err := r.commit(ctx, key, body)
					return err
				}}
				if _, err := r.commit(b.Context(), "", &fsm.Put{Record: &rates.RateTable{ID: "us", Currency: "USD"}}); err != nil {
					b.Fatal(err)
				}
				out, _, err := book.Import(b.Context(), &Import{
					ImportQuery: ImportQuery{Mode: "replace"}, ID: "us", File: func() ([]byte, error) { return []byte(file.String()), nil },
				})
				if err != nil || out.Added != 200_000 {
					b.Fatal(err, out.Added)
				}
			}
		})
	}
}
