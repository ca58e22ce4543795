package api

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/fraud"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
	"tandem/node/data/cdr"
)

// maxDryRun is the maximum number of CDRs that a dry run reads, newest first.
const maxDryRun = 500_000

func (s *server) addFraud(api huma.API) {
	roles := []string{client.RoleOperator, client.RoleRouting}
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("fraud", openapi.Operation(api, method, path, id, summary, roles...))
	}
	resource[*fraud.FraudRule, client.FraudRuleSettings, client.FraudRule]{server: s, tag: "fraud", roles: roles}.serve(api)
	s.addNetworkLists(api, roles)
	openapi.Register(api, op(http.MethodGet, "/fraud-rules/{id}/dry-run", "dry-run-fraud-rule", "Show how a fraud rule "+
		"would have affected the calls of the last day", roles...), s.dryRun)
	openapi.Register(api, previewing(op(http.MethodPost, "/fraud-rules/{id}/preview", "preview-fraud-rule", "Show how a fraud rule "+
		"would have affected the calls of the last day after some changes", roles...)), s.previewFraudRule)
	openapi.Register(api, op(http.MethodGet, "/fraud-incidents", "list-fraud-incidents", "List the customers who have triggered a fraud rule"), s.incidents)
	openapi.Register(api, op(http.MethodDelete, "/fraud-incidents/{id}", "clear-fraud-incidents", "Clear all fraud incidents of an account", roles...), s.clearIncidents)
}

func (s *server) incidents(ctx context.Context, _ *Reading) (out *page[client.Incident], _ error) {
	s.cfg.State.View(func(st *fsm.State) {
		now := s.logTime(st)
		var items []client.Incident
		for _, i := range st.Fraud.Incidents(now) {
			items = append(items, client.Incident{
				Account: i.Account, Rule: i.Rule, Action: i.Action.String(), Since: view.Time(i.Since), Until: view.Time(i.Until),
				Evidence: i.Evidence, Caller: i.Caller, Callee: i.Callee, Refused: i.Refused, Ended: i.Ended, Outside: i.Outside,
			})
		}
		out = listed(ctx, items, "", st.Index())
	})
	return out, nil
}

func (s *server) clearIncidents(ctx context.Context, in *deleteNamed) (*object[client.Done], error) {
	return s.commitAndConfirm(ctx, in.Key, &fraud.ClearIncidents{Account: in.ID})
}

func (s *server) dryRun(ctx context.Context, in *getNamed) (*object[client.DryRun], error) {
	about := core.Subject{Kind: core.SubjectFraudRule, ID: in.ID}
	out := &object[client.DryRun]{Body: client.DryRun{Findings: []client.Finding{}}}
	var rule *fraud.FraudRule
	s.cfg.State.View(func(st *fsm.State) {
		rule, _ = st.Record(about).(*fraud.FraudRule)
		out.Index = st.Index()
	})
	if rule == nil {
		return nil, problem.Missing(about)
	}
	calls, err := s.watchedCalls(ctx, rule, &out.Body)
	if err != nil {
		return nil, s.unavailable(err)
	}
	for _, account := range slices.Sorted(maps.Keys(calls)) {
		var replay func([]fraud.PastCall) fraud.Finding
		s.cfg.State.View(func(st *fsm.State) { replay = st.Fraud.Replayer(rule, account) })
		if f := replay(calls[account]); f.At != 0 {
			out.Body.Findings = append(out.Body.Findings, client.Finding{
				Account: account, At: view.Time(core.Time(f.At)), Evidence: f.Evidence, Callee: f.Callee, Refused: f.Refused, Fees: f.Fees,
			})
		}
	}
	return out, nil
}

// stoppedTalk is used when a fraud rule is tested against past CDRs. A past call that was rejected or ended as fraud is
// assumed to have lasted at least this long.
const stoppedTalk = time.Minute

// watchedCalls returns the calls of the last day that a fraud rule covers, grouped by account. It also sets the
// numbers of calls and the period in run.
func (s *server) watchedCalls(ctx context.Context, rule *fraud.FraudRule, run *client.DryRun) (map[string][]fraud.PastCall, error) {
	byAccount := map[string][]fraud.PastCall{}
	var err error
	run.CDRs, run.Since, run.Partial, err = s.eachOfLastDay(ctx, func(st *fsm.State, r *calls.CDR) {
		accounts := st.Calls.Watches(rule, r)
		run.Watched += min(len(accounts), 1) // the call of a reseller's customer is one call
		for _, account := range accounts {
			call := fraud.PastCall{Start: int64(r.Started), End: int64(r.Ended), Callee: r.Callee, Talk: r.Duration, Fee: st.Calls.Exposure(r)}
			if r.StoppedAsFraud() {
				call.Talk = max(call.Talk, stoppedTalk)
				call.End = max(call.End, int64(r.Started.Add(stoppedTalk)))
			}
			byAccount[account] = append(byAccount[account], call)
		}
	})
	return byAccount, err
}

// eachOfLastDay calls visit for the CDRs of the last 24 hours, newest first, until it reaches the limit for a dry run
// (maxDryRun). It returns the number of CDRs visited, the start of their period, and whether CDRs are missing or lost.
func (s *server) eachOfLastDay(ctx context.Context, visit func(*fsm.State, *calls.CDR)) (records int, since client.Time, partial bool, _ error) {
	q := cdr.Query{Progress: cdr.Progress(ctx)}
	s.cfg.State.View(func(st *fsm.State) { q.From = s.logTime(st).Add(-24 * time.Hour) })
	since = view.Time(q.From)
	err := s.cfg.CDRs.ScanBatches(ctx, q, func(batch []calls.CDR) error {
		s.cfg.State.View(func(st *fsm.State) {
			for i := range batch {
				visit(st, &batch[i])
			}
		})
		if records += len(batch); records < maxDryRun {
			return nil
		}
		since = view.Time(batch[len(batch)-1].Ended)
		return cdr.ErrStop
	})
	if cdr.Incomplete(err) {
		return records, since, true, nil
	}
	return records, since, false, err
}
