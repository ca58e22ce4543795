package search

import (
	"cmp"
	"strings"

	"tandem/node/client"
)

// screens lists the console's screens that users look for under other words than the title. Package words adds the
// synonyms of each word. The console itself finds every screen by its translated title.
var screens = []struct {
	path, title, keywords string
	needs                 string // the operation that the screen needs; empty: GET on its path
}{
	{"/customers", "Customers", "balance credit limit prepaid postpaid account management", "GET /accounts"},
	{"/resellers", "Resellers", "commission", "GET /accounts"},
	{"/carriers", "Carriers", "termination provider", "GET /gateways/routing"},
	{"/gateways/mapping", "Mapping gateways", "inbound sip trunk pbx origination", ""},
	{"/gateways/routing", "Routing gateways", "outbound sip trunk routes least-cost failover", ""},
	{"/header-rules", "Header rules", "sip manipulation rewrite", ""},
	{"/time-rules", "Time rules", "period control schedule", ""},
	{"/simulator", "Route simulator", "routing analysis test", "POST /routes/simulate"},
	{"/quality", "Route quality", "asr acd pdd gateway performance", "GET /routes/quality"},
	{"/phones", "Phones", "extension subscriber registration voicemail forwarding", ""},
	{"/dids", "DIDs", "ddi inbound number inventory", ""},
	{"/menus", "Voice menus", "greeting", ""},
	{"/access-numbers", "Access numbers", "callback dial-in", ""},
	{"/sounds", "Sounds", "audio prompt announcement music", ""},
	{"/number-lists", "Number lists", "whitelist allow deny", ""},
	{"/number-tables", "Number tables", "portability porting lnp mnp lrn", ""},
	{"/lookups", "Lookups", "enum portability", ""},
	{"/areas", "Areas", "prefix destination", ""},
	{"/rate-tables", "Rate tables", "rate deck price prefix import", ""},
	{"/packages", "Packages", "bundle free minutes", ""},
	{"/subscriptions", "Subscriptions", "monthly fee rent plan", ""},
	{"/exchange-rates", "Exchange rates", "currency", ""},
	{"/calendars", "Calendars", "holiday peak", ""},
	{"/invoices", "Invoices", "bill credit note tax vat reminder", ""},
	{"/payments", "Payments", "refund", ""},
	{"/payment-providers", "Payment providers", "stripe checkout credit card", ""},
	{"/card-batches", "Calling cards", "batch pin", ""},
	{"/calls", "Live calls", "concurrent hang up", "GET /calls/search"},
	{"/cdrs", "CDRs", "history recording rows", ""},
	{"/sinks", "CDR export", "sink database", ""},
	{"/reports", "Reports", "profit margin statement statistics", ""},
	{"/blacklist", "Blacklist", "block ban release unblock illegal calls scanner fraud desk", ""},
	{"/network-lists", "Network lists", "firewall acl geofence ip", ""},
	{"/signing-keys", "Signing keys", "stir/shaken attestation", ""},
	{"/trust-lists", "Trust lists", "stir/shaken verification", ""},
	{"/alarms", "Alarms", "alert monitoring", ""},
	{"/channels", "Channels", "notification webhook slack telegram", ""},
	{"/company", "Your company", "seller letterhead logo bank details vat font", "GET /letterheads"},
	{"/mail", "Outgoing mail", "smtp email e-mail server", "GET /channels"},
	{"/users", "Users", "login password permission", ""},
	{"/roles", "Roles", "permission rights", ""},
	{"/identity-providers", "Identity providers", "sso single sign-on oidc openid oauth saml ldap keycloak entra okta", ""},
	{"/tokens", "Tokens", "api key", ""},
	{"/audit", "Audit trail", "changes undo", ""},
	{"/params", "Parameters", "system softswitch settings", ""},
	{"/cluster", "Cluster", "node backup upgrade disk storage retention", "GET /nodes"},
	{"/certificates", "Certificates", "tls ssl https", ""},
}

// Screens searches the screens whose operation the user may use.
func (r *Results) Screens(may func(method, path string) bool) {
	for _, s := range screens {
		method, path, _ := strings.Cut(cmp.Or(s.needs, "GET "+s.path), " ")
		if !r.terms.Match(s.title+" "+s.keywords) || !may(method, path) {
			continue
		}
		rank := byScreenKeyword
		if r.terms.Match(s.title) {
			rank = byScreenTitle
		}
		r.add(rank, client.SearchHit{Kind: "screen", Title: s.title, Screen: s.path})
	}
}
