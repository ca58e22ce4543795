package api

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/number"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/sip"
)

func (s routingAPI) addBlacklist(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("blacklist", openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodGet, "/blacklist", "list-blocks", "List the dynamic blacklist"), s.blocks)
	openapi.Register(api, op(http.MethodGet, "/blacklist/{number}", "why-blocked", "Show a number's entries with their evidence"), s.why)
	openapi.Register(api, op(http.MethodPost, "/blacklist/dry-run", "dry-run-blacklist",
		"Try the blacklist's parameters on the calls of the last day", client.RoleOperator, client.RoleRouting), s.dryRunBlacklist)
	openapi.Register(api, op(http.MethodPut, "/blacklist/{number}", "put-block",
		"Block a number, or change its entry", client.RoleOperator, client.RoleRouting), s.putBlacklistEntry)
	openapi.Register(api, op(http.MethodDelete, "/blacklist/{number}", "delete-block",
		"Remove a number's entries", client.RoleOperator, client.RoleRouting), s.deleteBlacklistEntry)
}

type listBlacklist struct {
	Paging
	List    string `query:"list" enum:"malicious,no-answer,concurrent,address"`
	Scope   string `query:"scope" maxLength:"64" doc:"Routing gateway"`
	Account string `query:"account" maxLength:"64"`
}

func (s routingAPI) blocks(ctx context.Context, in *listBlacklist) (*page[client.BlacklistEntry], error) {
	after, err := in.afterBlock()
	if err != nil {
		return nil, err
	}
	var records []fraud.BlacklistEntry
	var index uint64
	s.cfg.State.View(func(st *fsm.State) {
		records, index = st.Fraud.BlacklistEntries(fraud.BlacklistKind(choose(in.List, view.BlacklistKinds())), after, in.Limit), st.Index()
	})
	next := ""
	if len(records) == in.Limit {
		next = blacklistKey(&records[len(records)-1])
	}
	items := make([]client.BlacklistEntry, 0, len(records))
	for i := range records {
		b := &records[i]
		if (in.Scope == "" || b.Scope == in.Scope) && (in.Account == "" || b.Account == in.Account) {
			items = append(items, view.BlacklistEntry(b))
		}
	}
	return listed(ctx, items, next, index), nil
}

// blacklistKey is what names an entry: a cursor. No part of it has a space.
func blacklistKey(b *fraud.BlacklistEntry) string {
	return strings.Join([]string{strconv.Itoa(int(b.List)), b.Scope, b.Account, b.Number}, " ")
}

func (p *Paging) afterBlock() (*fraud.BlacklistEntry, error) {
	text, err := p.after()
	if err != nil || text == "" {
		return nil, err
	}
	parts := strings.Split(text, " ")
	if len(parts) != 4 {
		return nil, problem.BadField("query.cursor", p.Cursor, "is no cursor of this list")
	}
	list, err := strconv.ParseUint(parts[0], 10, 8)
	if err != nil {
		return nil, problem.BadField("query.cursor", p.Cursor, "is no cursor of this list")
	}
	return &fraud.BlacklistEntry{List: fraud.BlacklistKind(list), Scope: parts[1], Account: parts[2], Number: parts[3]}, nil
}

type getBlacklistEntries struct {
	Reading
	Number string `path:"number" minLength:"1" maxLength:"64"`
}

// why shows the entries of a number as it may be written.
func (s routingAPI) why(ctx context.Context, in *getBlacklistEntries) (*page[client.BlacklistEntry], error) {
	n, err := blockable(in.Number)
	if err != nil {
		return nil, err
	}
	var records []fraud.BlacklistEntry
	var index uint64
	s.cfg.State.View(func(st *fsm.State) { records, index = st.Fraud.BlacklistEntriesOf(n), st.Index() })
	if len(records) == 0 {
		return nil, problem.NotFound("%q in the dynamic blacklist", n).WithHint("tandem blacklist list")
	}
	items := make([]client.BlacklistEntry, 0, len(records))
	for i := range records {
		items = append(items, view.BlacklistEntry(&records[i]))
	}
	return listed(ctx, items, "", index), nil
}

// blockable returns the normal form of a number or IP address in a path. An IPv6 address
// stands for its network, as wherever sources are distinguished.
func blockable(text string) (string, error) {
	if ip, err := netip.ParseAddr(text); err == nil && ip.Zone() == "" {
		return sip.Network(ip).String(), nil
	}
	n, err := number.Normalise(text)
	if err != nil || n.Digits == "" || strings.Count(text, ".") == 3 {
		return "", problem.BadField("path.number", text, "is neither a number nor an IP address")
	}
	return n.Digits, nil
}

// listOf is the list that an entry belongs to.
func listOf(entry, asked string) (fraud.BlacklistKind, error) {
	list := fraud.BlacklistKind(choose(asked, view.BlacklistKinds()))
	_, err := netip.ParseAddr(entry)
	switch address := err == nil; {
	case address && (list == 0 || list == fraud.Addresses):
		return fraud.Addresses, nil
	case address || list == fraud.Addresses:
		return 0, problem.BadField("body.list", asked, "is not the list for %s", entry)
	}
	return max(list, fraud.Malicious), nil
}

type putBlacklistEntry struct {
	Number string `path:"number" minLength:"1" maxLength:"64"`
	Body   client.BlacklistEntrySettings
}

// putBlacklistEntry has no key: its end is reckoned from now, and to block again is to
// block.
func (s routingAPI) putBlacklistEntry(ctx context.Context, in *putBlacklistEntry) (*object[client.BlacklistEntry], error) {
	n, err := blockable(in.Number)
	if err != nil {
		return nil, err
	}
	list, err := listOf(n, in.Body.List)
	if err != nil {
		return nil, err
	}
	b := fraud.BlacklistEntry{
		Number: n, List: list,
		Scope: in.Body.Scope, Account: in.Body.Account, Memo: in.Body.Memo,
	}
	r, err := s.commit(ctx, "", &fraud.PutBlacklistEntry{BlacklistEntry: b, For: time.Duration(in.Body.For), Forever: in.Body.Forever})
	if err != nil {
		return nil, err
	}
	s.cfg.State.View(func(st *fsm.State) {
		for _, stored := range st.Fraud.BlacklistEntriesOf(n) {
			if blacklistKey(&stored) == blacklistKey(&b) {
				b = stored
			}
		}
	})
	return &object[client.BlacklistEntry]{Index: r.Index, Body: view.BlacklistEntry(&b)}, nil
}

type deleteBlacklistEntry struct {
	Number string `path:"number" minLength:"1" maxLength:"64"`
	List   string `query:"list" enum:"malicious,no-answer,concurrent,address" doc:"absent: all lists and scopes"`
	Scope  string `query:"scope" maxLength:"64" doc:"Routing gateway; absent: with a list everywhere, else all"`
}

// deleteBlacklistEntry removes entries: those of one list and scope, or all.
func (s routingAPI) deleteBlacklistEntry(ctx context.Context, in *deleteBlacklistEntry) (*object[client.Done], error) {
	n, err := blockable(in.Number)
	if err != nil {
		return nil, err
	}
	if in.List != "" {
		return s.remove(ctx, "", &fraud.DeleteBlacklistEntry{
			Number: n, List: fraud.BlacklistKind(choose(in.List, view.BlacklistKinds())), Scope: in.Scope,
		})
	}
	var records []fraud.BlacklistEntry
	s.cfg.State.View(func(st *fsm.State) { records = st.Fraud.BlacklistEntriesOf(n) })
	records = slices.DeleteFunc(records, func(b fraud.BlacklistEntry) bool { return in.Scope != "" && in.Scope != b.Scope })
	if len(records) == 0 {
		return nil, problem.NotFound("%q in the dynamic blacklist", n).WithHint("tandem blacklist list")
	}
	seen := map[fraud.DeleteBlacklistEntry]bool{}
	out := &object[client.Done]{}
	for _, b := range records {
		body := fraud.DeleteBlacklistEntry{Number: n, List: b.List, Scope: b.Scope}
		if seen[body] {
			continue
		}
		seen[body] = true
		r, err := s.commit(ctx, "", &body)
		if err != nil {
			return nil, err
		}
		out.Index, out.Body.Index, out.Body.At = r.Index, r.Index, view.Time(r.At)
		out.Body.Count += r.Count
	}
	return out, nil
}

// maxListings bounds the numbers that a dry run names. Its totals cover all.
const maxListings = 200

func (s routingAPI) dryRunBlacklist(ctx context.Context, in *struct{ Body client.BlacklistTrial }) (_ *object[client.BlacklistDryRun], err error) {
	if !s.replaying.TryLock() {
		p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "this node is busy with another dry run").WithHint("try again in a moment")
		p.RetryAfter = retryAfter
		return nil, p
	}
	defer s.replaying.Unlock()
	var replay calls.BlacklistReplay
	out := &object[client.BlacklistDryRun]{Body: client.BlacklistDryRun{Listings: []client.Listing{}}}
	s.cfg.State.View(func(st *fsm.State) { replay.Params, out.Index = st.Params(), st.Index() })
	for name, value := range in.Body.Parameters {
		if replay.Params, err = replay.Params.With(name, value); err != nil {
			return nil, problem.BadField("body.parameters", "", "%s", shown(err)).WithHint("tandem param list")
		}
	}
	run := &out.Body
	add := func(st *fsm.State, r *calls.CDR) { replay.Add(st.Calls, r) }
	if run.Records, run.Since, err = s.eachOfLastDay(ctx, add); err != nil {
		return nil, s.unavailable(err)
	}
	for i, l := range replay.Listings() {
		run.Numbers, run.Refused, run.Answered = i+1, run.Refused+l.Refused, run.Answered+l.Answered
		if i < maxListings {
			run.Listings = append(run.Listings, client.Listing{
				Number: l.Number, List: fraud.BlacklistKind(l.List).String(), Account: l.Account, At: view.Time(core.Time(l.Last)), Refused: l.Refused, Answered: l.Answered,
			})
		}
	}
	return out, nil
}
