// Package rights decides which operations of the API a custom role or a token with scopes may use.
//
// It never reads the state or a request. The API calls [Check] for a user with a custom role, and [CheckScopes] and
// [CheckSource] for a token, before it runs an operation. An operation that this package does not classify is closed to
// all custom roles.
package rights

import (
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

const (
	view = access.View
	edit = access.Edit
)

// collections maps each access-controlled resource to the first segments of its URL paths, such as "accounts". A GET
// request needs the right to view the resource, and other methods need the right to edit it. Operations listed in
// [exceptions] or [reserved] have their own rules.
var collections = map[access.Resource][]string{
	access.Accounts:   {"accounts", "packages", "subscriptions"},
	access.Payments:   {"payments", "invoices", "invoice-numbers", "ledger", "rating-runs", "card-batches", "online-payments", "payment-providers", "bound-numbers"},
	access.Rates:      {"rate-tables", "calendars", "exchange-rates"},
	access.Gateways:   {"gateways", "gateway-groups", "time-rules", "header-rules", "routes"},
	access.Phones:     {"phones", "domains"},
	access.Numbers:    {"numbers", "number-lists", "number-groups", "number-tables", "areas", "lookups", "menus", "access-numbers", "dids", "signing-keys", "trust-lists"},
	access.Fraud:      {"blacklist", "fraud-rules", "fraud-incidents", "network-lists"},
	access.Calls:      {"calls", "sounds", "prompts", "traces"},
	access.CDRs:       {"cdrs"},
	access.Reports:    {"reports", "traffic", "report-schedules", "letterheads", "fonts", "statistics"},
	access.Alarms:     {"alarms", "alarm-rules", "alarm-events", "channels", "deliveries"},
	access.Parameters: {"params"},
	access.Cluster:    {"nodes", "members", "raft", "hosts", "addresses", "clock", "chaos", "certificates"},
	access.Users:      {"users", "sessions", "roles", "identity-providers"},
	access.Audit:      {"audit"},
}

// open lists the API collections that require no particular right. Every signed-in user may use them.
var open = []string{"session", "schemas", "manual", "search", "readiness", "status", "dry-runs", "batches"}

// exceptions lists the required rights of the operations to which the general rule in [collections] does not apply.
var exceptions = map[string]access.Rights{
	"account-ledger":  {access.Payments: view},
	"preview-invoice": {access.Payments: view},
	"issue-invoice":   {access.Payments: edit},
	"top-up":          {access.Payments: edit},
	"adjust":          {access.Payments: edit},
	"zero-account":    {access.Payments: edit},
	"start-checkout":  {access.Payments: edit},
	"redeem-card":     {access.Payments: edit},
	"buy-package":     {access.Payments: edit},
	"charge-external": {access.Payments: edit},
	"originate-call":  {access.Calls: edit, access.Payments: edit},
	"transfer-call":   {access.Calls: edit, access.Payments: edit},

	// Changing an access number also needs the right to edit payments, because the access number decides which account
	// pays for its calls.
	"put-access-number":    {access.Numbers: edit, access.Payments: edit},
	"patch-access-number":  {access.Numbers: edit, access.Payments: edit},
	"delete-access-number": {access.Numbers: edit, access.Payments: edit},

	// A DID sets prices and books fees.
	"put-did":          {access.Numbers: edit, access.Payments: edit},
	"patch-did":        {access.Numbers: edit, access.Payments: edit},
	"delete-did":       {access.Numbers: edit, access.Payments: edit},
	"import-dids":      {access.Numbers: edit, access.Payments: edit},
	"order-did":        {access.Numbers: edit, access.Payments: edit},
	"list-did-offers":  {access.Numbers: view},
	"list-did-targets": {access.Numbers: view},

	// These operations use POST, but change nothing.
	"preview-rating-run": {access.Payments: edit, access.Rates: view, access.CDRs: view},
	"make-rate-deck":     {access.Rates: view},
	"test-dial-plan":     {access.Numbers: view},
	"reconcile-calls":    {access.CDRs: view, access.Accounts: view},
	"try-message":        {access.Gateways: view, access.Accounts: view, access.Calls: view, access.CDRs: view},
	"preview-routes":     {access.Gateways: view, access.CDRs: view},
	"preview-fraud-rule": {access.Fraud: edit},
	"simulate-route":     {access.Gateways: view, access.Accounts: view, access.Rates: view},

	"preview-import-routes": {access.Gateways: view, access.CDRs: view, access.Rates: edit},

	"get-instructions":   {access.Accounts: view, access.Gateways: view, access.Payments: view},
	"get-history":        {access.Cluster: view},
	"list-cdr-days":      {access.Cluster: view},
	"dry-run-fraud-rule": {access.Fraud: edit},
	"undo-change":        {access.Audit: view},  // the handler also requires the right to edit the changed object
	"list-channels":      {access.Alarms: edit}, // the URL of a webhook can contain a secret
	"get-channel":        {access.Alarms: edit},
	"list-findings":      {access.Accounts: view, access.Rates: view, access.Gateways: view, access.Phones: view, access.Numbers: view},
	"follow-events":      {access.Accounts: view, access.Payments: view, access.Phones: view, access.Calls: view, access.CDRs: view, access.Alarms: view},

	// A schedule can mail any report, so editing one needs the right to see every report; see [SeesReport].
	"put-report-schedule":   {access.Reports: edit, access.Payments: view, access.Alarms: view, access.Rates: view},
	"patch-report-schedule": {access.Reports: edit, access.Payments: view, access.Alarms: view, access.Rates: view},
}

// reserved lists the API collections and operations that a custom role can never be allowed to use. Each of them can
// change access rights, reveal keys, send data to an arbitrary server, or destroy data.
var reserved = []string{
	"tokens", "backup", "cluster-export", "pprof", "sinks", "level", "branches",
	"put-role", "patch-role", "delete-role",
	"put-identity-provider", "patch-identity-provider", "delete-identity-provider",
	"put-channel", "patch-channel", "delete-channel",
	"put-certificate", "patch-certificate", "delete-certificate",
	"put-payment-provider", "patch-payment-provider", "delete-payment-provider", "receive-payment-notice",
	"put-menu", "patch-menu", "delete-menu",
	"put-signing-key", "patch-signing-key", "delete-signing-key",
	"put-trust-list", "patch-trust-list", "delete-trust-list",
	"put-lookup", "patch-lookup", "delete-lookup",
	"put-font", // a font contains programs, which every node runs
	"get-node-keys", "put-node-keys", "admit-node", "remove-node", "retire-address", "rehome-address", "advance-clock",
	"purge-cdrs", "seal-history", "abandon-history", "erase-customer", "play-game", "strike-node",
}

// collectionOf returns the first part of a path, such as "accounts".
func collectionOf(path string) string {
	collection, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return collection
}

// Reserved reports whether an operation is deliberately closed to all custom roles.
func Reserved(op *huma.Operation) bool {
	return slices.Contains(reserved, op.OperationID) || slices.Contains(reserved, collectionOf(op.Path))
}

// Needed returns the rights that a custom role needs for an API operation. It returns false if no custom role can be
// granted the operation, because the operation is reserved or belongs to no known resource.
func Needed(op *huma.Operation) (needed access.Rights, grantable bool) {
	if Reserved(op) {
		return needed, false
	}
	if needed, found := exceptions[op.OperationID]; found {
		return needed, true
	}
	collection := collectionOf(op.Path)
	for resource, names := range collections {
		if slices.Contains(names, collection) {
			needed[resource] = edit
			if op.Method == http.MethodGet {
				needed[resource] = view
			}
			return needed, true
		}
	}
	return needed, slices.Contains(open, collection)
}

// Allow reports whether a role with the given rights may use an operation.
func Allow(have access.Rights, op *huma.Operation) bool {
	needed, grantable := Needed(op)
	return grantable && have.Include(needed)
}

// Check rejects an operation that a role with the given rights may not use, and says which rights it needs.
func Check(have access.Rights, op *huma.Operation) *problem.Error {
	needed, grantable := Needed(op)
	if !grantable {
		return problem.New(http.StatusForbidden, client.CodeForbidden, "a custom role cannot use %s %s", op.Method, client.Prefix+op.Path).
			WithHint("ask an administrator")
	}
	if have.Include(needed) {
		return nil
	}
	var names []string
	for _, f := range schema.Of(&access.Role{Rights: needed}).Where((*schema.Field).IsSet) {
		names = append(names, f.Name+"="+f.String())
	}
	return problem.New(http.StatusForbidden, client.CodeForbidden, "your role needs these rights for this operation: %s", strings.Join(names, ", ")).
		WithHint("ask an administrator")
}

// SeesReport reports whether a role has the extra rights that the named report requires. For example, a statement
// requires the right to view payments. The general right to view reports is not checked here.
func SeesReport(have access.Rights, name string) bool {
	switch name {
	case "statement", "balance":
		return have[access.Payments] >= view
	case "carrier-prices":
		return have[access.Rates] >= view
	case "illegal":
		return have[access.CDRs] >= view
	case "morning":
		return have[access.Alarms] >= view
	}
	return true
}

// subjectPaths gives the API path for the kinds of audited objects whose path cannot be derived from an entity.
var subjectPaths = map[core.SubjectKind]string{
	core.SubjectParameter: "/params", core.SubjectBlacklistEntry: "/blacklist", core.SubjectNode: "/nodes", core.SubjectCluster: "/nodes",
	core.SubjectCall: "/calls", core.SubjectSound: "/sounds", core.SubjectFont: "/fonts", core.SubjectAlarm: "/alarms",
}

// SeesChange reports whether a role can view the subject of an entry in the audit trail.
func SeesChange(have access.Rights, a *access.Audited) bool {
	read := huma.Operation{Method: http.MethodGet, Path: subjectPaths[a.About.Kind]}
	switch {
	case a.Action == core.KindTopUp, a.Action == core.KindBuyPackage, a.Action == core.KindChargeExternal,
		a.Action == core.KindIssueInvoice, a.Action == core.KindCreditInvoice, a.Action == core.KindSendInvoice:
		read.Path = "/payments"
	case a.Action == core.KindOriginate:
		read.Path = "/calls"
	case a.About.Kind == core.SubjectChannel:
		read.OperationID = "get-channel"
	case read.Path == "":
		if e := fsm.EntityOf(a.About.Kind); e != nil {
			read.Path = e.Path
		}
	}
	return Allow(have, &read)
}
