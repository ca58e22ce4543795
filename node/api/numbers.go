package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/fsm/lists"
	"tandem/fsm/number"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
	"tandem/node/office/objectfile"
)

func (s *server) addNumbers(api huma.API) {
	resource[*lists.Area, client.AreaSettings, client.Area]{
		server: s, tag: "numbers", roles: []string{client.RoleRouting, client.RoleBilling},
	}.serve(api)
	s.addObjectFiles(api, "numbers", client.AreaFiles, objectfile.Areas(), client.RoleRouting, client.RoleBilling)
	// Only administrators may configure lookup servers, because the nodes send phone numbers to the configured URL, and
	// connect to it from inside the private network.
	resource[*directory.Lookup, client.LookupSettings, client.Lookup]{
		server: s, tag: "numbers", roles: []string{client.RoleAdmin},
		status: func(_ *fsm.State, l *directory.Lookup, out *client.Lookup) { out.HasPassword = l.Password != "" },
		prepare: func(l *directory.Lookup, given map[string]any) error {
			if owner, sealed := l.Sealed(); passwordOf(given) != "" {
				*sealed = s.cfg.Vault.Seal(owner, passwordOf(given))
			}
			return nil
		},
	}.serve(api)
	s.addNumberTables(api)
	op := func(path, id, summary string) huma.Operation {
		return openapi.Tagged("numbers", openapi.Operation(api, http.MethodGet, path, id, summary))
	}
	openapi.Register(api, op("/numbers", "list-numbers", "List the phone numbers and DIDs within a range"), s.numberOwners)
	openapi.Register(api, op("/numbers/{id}", "get-number", "Show which areas, number lists, number tables and phones match a number"), s.numberFacts)
}

func (s *server) numberFacts(_ context.Context, in *getNamed) (out *object[client.NumberFacts], _ error) {
	n, err := number.ParseKeys(in.ID)
	if err != nil {
		return nil, problem.BadField("path.id", "", "%v", err)
	}
	s.cfg.State.View(func(st *fsm.State) {
		f := st.Lists.Listings(n)
		out = &object[client.NumberFacts]{Index: st.Index(), Body: client.NumberFacts{
			NumberOwner: ownerOf(st, n), Area: f.Area, Type: f.Type.String(), Country: f.Country, Lists: f.Lists, Tables: f.Tables,
		}}
	})
	return out, nil
}

type listNumbers struct {
	Paging
	Range string `query:"range" required:"true" maxLength:"127" example:"4420700-4420799"`
}

func (s *server) numberOwners(ctx context.Context, in *listNumbers) (*page[client.NumberOwner], error) {
	r, err := number.ParseRange(in.Range)
	if err != nil {
		return nil, problem.BadField("query.range", in.Range, "%v", err)
	}
	return pageOf(ctx, s, &in.Paging,
		func(st *fsm.State, after string, limit int) []client.NumberOwner {
			numbers := st.Directory.PhoneNumbers(r, after, limit)
			for _, d := range st.DIDs.Within(r.First, r.Last, after, limit) {
				numbers = append(numbers, d.Number)
			}
			slices.Sort(numbers)
			numbers = slices.Compact(numbers)
			var owners []client.NumberOwner
			for _, n := range numbers[:min(len(numbers), limit)] {
				owners = append(owners, ownerOf(st, n))
			}
			return owners
		},
		func(o *client.NumberOwner) string { return o.Number }, nil,
		func(o *client.NumberOwner) client.NumberOwner { return *o })
}

// ownerOf returns the phone and the DID that have a number.
func ownerOf(st *fsm.State, n string) client.NumberOwner {
	o := client.NumberOwner{Number: n}
	if p := st.Directory.CalledPhone(n); p != nil {
		o.Phone, o.Account = p.Number, p.Account
	}
	if d := st.DIDs.Find(n); d != nil {
		o.DID, o.Account = strings.TrimSuffix(d.Number+"-"+d.Last, "-"), cmp.Or(d.Account, o.Account)
	}
	return o
}
