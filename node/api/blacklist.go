package api

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/fsm/number"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/office/replay"
)

func (s *server) addBlacklist(api huma.API) {
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("blacklist", openapi.Operation(api, method, path, id, summary, roles...))
	}
	openapi.Register(api, op(http.MethodGet, "/blacklist", "list-blocks", "List the dynamic blacklist"), s.blocks)
	openapi.Register(api, op(http.MethodGet, "/blacklist/{number}", "why-blocked", "Show why a number is blacklisted, with the evidence"), s.why)
	openapi.Register(api, op(http.MethodPost, "/blacklist/dry-run", "dry-run-blacklist",
		"Simulate blacklist parameters on the calls of the last day", client.RoleOperator, client.RoleRouting), s.dryRunBlacklist)
	openapi.Register(api, op(http.MethodPut, "/blacklist/{number}", "put-block",
		"Add a number, an IP address or a network to the blacklist, or extend its entry", client.RoleOperator, client.RoleRouting), s.putBlacklistEntry)
	openapi.Register(api, op(http.MethodDelete, "/blacklist/{number}", "delete-block",
		"Remove a number from the blacklist", client.RoleOperator, client.RoleRouting), s.deleteBlacklistEntry)
}

type listBlacklist struct {
	Paging
	List    string `query:"list" enum:"malicious,no-answer,concurrent,address"`
	Scope   string `query:"scope" maxLength:"64" doc:"Only entries for this routing gateway"`
	Account string `query:"account" maxLength:"64"`
}

func (s *server) blocks(ctx context.Context, in *listBlacklist) (*page[client.BlacklistEntry], error) {
	after := blacklistEntryAt(pageKey(ctx))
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

// blacklistEntryAt is the inverse of [blacklistKey]. It returns nil for the empty key.
func blacklistEntryAt(key string) *fraud.BlacklistEntry {
	parts := strings.SplitN(key, " ", 4)
	if len(parts) != 4 {
		return nil
	}
	list, _ := strconv.Atoi(parts[0]) // blacklistKey wrote this number
	return &fraud.BlacklistEntry{List: fraud.BlacklistKind(list), Scope: parts[1], Account: parts[2], Number: parts[3]}
}

type getBlacklistEntries struct {
	Reading
	Number string `path:"number" minLength:"1" maxLength:"64"`
}

// why handles the API request that asks why a number or IP address is blocked. It returns the matching blacklist
// entries, including the entry of a network that blocks the address.
func (s *server) why(ctx context.Context, in *getBlacklistEntries) (*page[client.BlacklistEntry], error) {
	n, err := normaliseNumber(in.Number, number.ParseKeys)
	if err != nil {
		return nil, err
	}
	var records []fraud.BlacklistEntry
	var index uint64
	s.cfg.State.View(func(st *fsm.State) {
		records, index = st.Fraud.BlacklistEntriesOf(n), st.Index()
		address, _ := core.ParseAddr(n) // zero for a number or a network
		if k, blocked := st.Fraud.SourceBlock(address); blocked && k.Number != n {
			records = append(records, st.Fraud.BlacklistEntriesOf(k.Number)...)
		}
	})
	if len(records) == 0 {
		return nil, problem.NotFound("blacklist entry for %q", n).WithHint("tandem blacklist list")
	}
	items := make([]client.BlacklistEntry, 0, len(records))
	for i := range records {
		items = append(items, view.BlacklistEntry(&records[i]))
	}
	return listed(ctx, items, "", index), nil
}

type putBlacklistEntry struct {
	Number string `path:"number" minLength:"1" maxLength:"64"`
	Body   client.BlacklistEntrySettings
}

// putBlacklistEntry blocks a number or address. It uses no idempotency key, because the expiry time is calculated from
// the current time and blocking twice is harmless.
func (s *server) putBlacklistEntry(ctx context.Context, in *putBlacklistEntry) (*object[client.BlacklistEntry], error) {
	n, err := normaliseNumber(in.Number, number.Parse)
	if err != nil {
		return nil, err
	}
	asked, direction := in.Body.List, in.Body.Direction
	if asked == "" && direction == client.DirectionTo {
		asked = client.ListNoAnswer
	}
	list, err := blacklistOf(n, asked)
	if err != nil {
		return nil, err
	}
	b := fraud.BlacklistEntry{
		Number: n, List: list,
		Scope: in.Body.Scope, Account: in.Body.Account, Memo: in.Body.Memo,
		Both: list == fraud.Malicious && (direction == client.DirectionBoth || asked == "" && direction == ""),
	}
	if direction != "" && direction != view.BlockedDirection(&b) {
		return nil, problem.BadField("body.direction", direction, "cannot be combined with the list %q: omit the list or the direction", list)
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
	Number  string `path:"number" minLength:"1" maxLength:"64"`
	List    string `query:"list" enum:"malicious,no-answer,concurrent,address" doc:"List to remove the number from; default: all lists and scopes"`
	Scope   string `query:"scope" maxLength:"64" doc:"Remove only the entry for this routing gateway. Without scope, the entry for all gateways is removed. Without scope and list, all entries are removed"`
	Account string `query:"account" maxLength:"64" doc:"Remove only the entry for this account; * selects the entry that applies to all accounts"`
}

// deleteBlacklistEntry removes a number's blacklist entries: either those with the given list and scope, or all.
func (s *server) deleteBlacklistEntry(ctx context.Context, in *deleteBlacklistEntry) (*object[client.Done], error) {
	n, err := normaliseNumber(in.Number, number.ParseKeys)
	if err != nil {
		return nil, err
	}
	exact, account := in.Account != "", strings.TrimPrefix(in.Account, "*")
	if in.List != "" {
		return s.commitAndConfirm(ctx, "", &fraud.DeleteBlacklistEntry{
			Number: n, List: fraud.BlacklistKind(choose(in.List, view.BlacklistKinds())), Scope: in.Scope, Exact: exact, Account: account,
		})
	}
	var records []fraud.BlacklistEntry
	s.cfg.State.View(func(st *fsm.State) { records = st.Fraud.BlacklistEntriesOf(n) })
	records = slices.DeleteFunc(records, func(b fraud.BlacklistEntry) bool {
		return in.Scope != "" && in.Scope != b.Scope || exact && account != b.Account
	})
	if len(records) == 0 {
		return nil, problem.NotFound("blacklist entry for %q", n).WithHint("tandem blacklist list")
	}
	seen := map[fraud.DeleteBlacklistEntry]bool{}
	out := &object[client.Done]{}
	for _, b := range records {
		body := fraud.DeleteBlacklistEntry{Number: n, List: b.List, Scope: b.Scope, Exact: exact, Account: account}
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

// maxListings limits how many phone numbers the result of a blacklist dry run shows. The totals in the result still
// count all numbers.
const maxListings = 200

func (s *server) dryRunBlacklist(ctx context.Context, in *struct{ Body client.BlacklistTrial }) (_ *object[client.BlacklistDryRun], err error) {
	if !s.replaying.TryLock() {
		p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "this node is busy with another dry run").WithHint("try again in a moment")
		p.RetryAfter = retryAfter
		return nil, p
	}
	defer s.replaying.Unlock()
	var trial replay.Blacklist
	out := &object[client.BlacklistDryRun]{Body: client.BlacklistDryRun{Listings: []client.Listing{}}}
	s.cfg.State.View(func(st *fsm.State) { trial.Params, out.Index = st.Params(), st.Index() })
	for name, value := range in.Body.Parameters {
		if trial.Params, err = trial.Params.With(name, value); err != nil {
			return nil, problem.BadField("body.parameters", "", "%s", problem.Shown(err)).WithHint("tandem param list")
		}
	}
	run := &out.Body
	if run.CDRs, run.Since, run.Partial, err = s.eachOfLastDay(ctx, trial.Add); err != nil {
		return nil, s.unavailable(err)
	}
	for i, l := range trial.Listings() {
		run.Numbers, run.Refused, run.Answered = i+1, run.Refused+l.Refused, run.Answered+l.Answered
		if i < maxListings {
			run.Listings = append(run.Listings, client.Listing{
				Number: l.Number, List: fraud.BlacklistKind(l.List).String(), Account: l.Account, At: view.Time(core.Time(l.Last)), Refused: l.Refused, Answered: l.Answered,
			})
		}
	}
	return out, nil
}

// blacklistKey returns the unique key of a blacklist entry, for use as a page cursor. No part of it contains a space.
func blacklistKey(b *fraud.BlacklistEntry) string {
	return strings.Join([]string{strconv.Itoa(int(b.List)), b.Scope, b.Account, b.Number}, " ")
}

// normaliseNumber returns the name under which the blacklist stores a number, an IP address or a network.
func normaliseNumber(text string, parse func(string) (string, error)) (string, error) {
	source, err := fraud.ParseSource(text)
	if err == nil {
		return fraud.SourceName(source), nil
	}
	host, _, _ := strings.Cut(text, "/")
	if _, isNetwork := core.ParseIP(host); isNetwork {
		return "", problem.BadField("path.number", text, "%v", err)
	}
	if strings.Count(text, ".") == 3 {
		return "", problem.BadField("path.number", text, "is neither a number nor an IP address")
	}
	n, err := parse(text)
	if err != nil {
		return "", problem.BadField("path.number", "", "is neither a number nor an IP address: %v", err).
			WithHint("to block a prefix or a range, add it to a number list: tandem help numbers")
	}
	return n, nil
}

// blacklistOf returns the blacklist to use for a number or IP address. It returns an error if the request asks to put a
// number on the list of IP addresses, or an IP address on a list of numbers.
func blacklistOf(entry, asked string) (fraud.BlacklistKind, error) {
	list := fraud.BlacklistKind(max(slices.Index(view.BlacklistKinds(), asked), 0))
	_, err := fraud.ParseSource(entry)
	switch address := err == nil; {
	case address && (list == 0 || list == fraud.Addresses):
		return fraud.Addresses, nil
	case address || list == fraud.Addresses:
		return 0, problem.BadField("body.list", asked, "is not a valid list for %s", entry)
	}
	return max(list, fraud.Malicious), nil
}
