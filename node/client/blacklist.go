package client

import (
	"context"
	"net/url"
)

// The lists of the dynamic blacklist.
const (
	ListMalicious  = "malicious"  // callers with too many call attempts in a time window
	ListNoAnswer   = "no-answer"  // callees with too many consecutive unanswered calls
	ListConcurrent = "concurrent" // callers with too many concurrent calls
	ListAddress    = "address"    // IP addresses banned for wrong passwords or by an operator
)

// The directions of the calls that a blacklist entry blocks.
const (
	DirectionFrom = "from" // calls from the number
	DirectionTo   = "to"   // calls to the number
	DirectionBoth = "both"
)

// BlacklistEntry is one entry of the dynamic blacklist, with its evidence.
type BlacklistEntry struct {
	Number    string  `json:"number" doc:"Blocked number, IP address or network"`
	List      string  `json:"list" enum:"malicious,no-answer,concurrent,address" doc:"The list that the entry is on"`
	Direction string  `json:"direction,omitempty" enum:"from,to,both" doc:"Whether calls from the number, to it or both are blocked; absent for an IP address"`
	Scope     string  `json:"scope,omitempty" doc:"For a number, the routing gateway on which it is blocked. For an IP address, the user whose password was wrong. Absent if the entry applies everywhere"`
	Account   string  `json:"account,omitempty" doc:"Customer account whose calls are blocked; absent for all accounts"`
	Manual    bool    `json:"manual,omitempty" doc:"Added by an operator"`
	Since     Time    `json:"since" doc:"When the entry was added"`
	Until     Time    `json:"until,omitzero" doc:"When the entry expires; absent if it stays until it is deleted"`
	Limit     uint32  `json:"limit,omitempty" doc:"The limit that count reached within window"`
	Count     uint32  `json:"count,omitempty" doc:"Number of events that were counted within window"`
	Window    Seconds `json:"window,omitzero" doc:"Length of the period in which events were counted, in seconds"`
	First     Time    `json:"first,omitzero" doc:"Time of the first event that was counted"`
	LastCall  Time    `json:"last_call,omitzero" doc:"Time of the last event that was counted"`
	Node      string  `json:"node,omitempty" doc:"Node that handled the last counted call"`
	Sample    string  `json:"sample,omitempty" doc:"Example of a number that this number called, or was called by"`
	Hits      uint64  `json:"hits" doc:"Number of attempts that this entry has blocked. For an address, registrations and other requests count too"`
	LastHit   Time    `json:"last_hit,omitzero" doc:"Time of the last blocked attempt"`
	Memo      string  `json:"memo,omitempty" doc:"The operator's comment"`
}

// BlacklistEntrySettings holds the settings of a blacklist entry that an operator adds.
type BlacklistEntrySettings struct {
	List      string  `json:"list,omitempty" enum:"malicious,no-answer,concurrent,address" doc:"List to add the entry to; default: the list that matches direction, or address for an IP address"`
	Direction string  `json:"direction,omitempty" enum:"from,to,both" doc:"Block calls from the number, to it, or both; default: both, or the direction of the given list"`
	Scope     string  `json:"scope,omitempty" doc:"Routing gateway on which to block the number; default: all gateways"`
	Account   string  `json:"account,omitempty" doc:"Customer account whose calls are blocked; absent for all accounts"`
	For       Seconds `json:"for,omitzero" doc:"How long to block; 0 selects the default, the parameter SS_SIP_DYNAMIC_BLACKLIST_EXPIRE"`
	Forever   bool    `json:"forever,omitempty" doc:"Keep the entry until it is deleted"`
	Memo      string  `json:"memo,omitempty" maxLength:"256" doc:"Why the number is blocked"`
}

// BlacklistQuery selects entries of the dynamic blacklist.
type BlacklistQuery struct {
	Page
	List    string // name of a list; empty selects all lists
	Scope   string // ID of a routing gateway; empty selects all
	Account string // account ID; empty selects all accounts
}

// At returns a copy of the query with its cursor set to cursor.
func (q BlacklistQuery) At(cursor string) BlacklistQuery {
	q.Cursor = cursor
	return q
}

// NumberList is a named list of complete phone numbers, not prefixes. The list "whitelist" overrides the blacklist
// entries for its numbers. Numbers on the list "emergency" bypass account locks, balance checks, limits and other
// lists.
type NumberList struct {
	Name string `json:"name" doc:"Name of the list, which is also its ID"`
	NumberListSettings
	Count int `json:"count" doc:"How many numbers the list has. The numbers themselves are omitted when lists are listed"`
}

// BlacklistEntries returns a page of the dynamic blacklist.
func (c *Client) BlacklistEntries(ctx context.Context, q BlacklistQuery) (List[BlacklistEntry], error) {
	v := q.values()
	v.set("list", q.List)
	v.set("scope", q.Scope)
	v.set("account", q.Account)
	return fetch[BlacklistEntry](ctx, c, "/blacklist", v)
}

// WhyBlocked returns the blacklist entries of a number, with their evidence.
func (c *Client) WhyBlocked(ctx context.Context, number string) (List[BlacklistEntry], error) {
	return fetch[BlacklistEntry](ctx, c, path("blacklist", number), query{url.Values{}})
}

// PutBlacklistEntry adds a number to the blacklist or updates its existing entry.
func (c *Client) PutBlacklistEntry(ctx context.Context, number string, s BlacklistEntrySettings) (b BlacklistEntry, r Receipt, err error) {
	r, err = c.put(ctx, path("blacklist", number), s, &b)
	return b, r, err
}

// DeleteBlacklistEntry removes a number's blacklist entries with the given list and scope. If list is empty, it removes
// all entries of the number. If account is not empty, it removes only the entries for that account; * selects the entries
// that apply to all accounts.
func (c *Client) DeleteBlacklistEntry(ctx context.Context, number, list, scope, account string) (d Done, err error) {
	q := query{url.Values{}}
	q.set("account", account)
	q.set("list", list)
	q.set("scope", scope)
	_, err = c.remove(ctx, path("blacklist", number), q.Values, &d)
	return d, err
}

// NumberGroup is a named set of numbers and prefixes that several number lists can share.
type NumberGroup struct {
	ID string `json:"id" doc:"ID of the number group"`
	NumberGroupSettings
}

// BlacklistTrial holds the parameter values to test in a dry run of the blacklist.
type BlacklistTrial struct {
	Parameters map[string]string `json:"parameters,omitempty" maxProperties:"32" doc:"Parameter values to try instead of the current values, by parameter name"`
}

// BlacklistDryRun reports how the blacklist would have affected past calls.
type BlacklistDryRun struct {
	Since    Time      `json:"since" doc:"Start of the simulated period: 24 hours ago, or later if there were more than 500,000 calls"`
	CDRs     int       `json:"cdrs" doc:"Number of CDRs read"`
	Partial  bool      `json:"partial,omitempty" doc:"True if CDRs are missing on this node or lost, so that the figures may be too low"`
	Numbers  int       `json:"numbers" doc:"How many numbers would have been blocked"`
	Refused  int       `json:"refused" doc:"Number of calls that would have been rejected"`
	Answered int       `json:"answered" doc:"How many of the calls that would have been rejected were actually answered"`
	Listings []Listing `json:"listings" nullable:"false" doc:"The 200 numbers with the most rejected calls"`
}

// Listing is a number that would have been blocked, according to a dry run.
type Listing struct {
	Number   string `json:"number" doc:"The number that would have been blocked"`
	List     string `json:"list" enum:"malicious,no-answer,concurrent" doc:"The list that the number would have been put on"`
	Account  string `json:"account,omitempty" doc:"Account for which the number would have been blocked; absent for all accounts"`
	At       Time   `json:"at" doc:"When the number would first have been blocked"`
	Refused  int    `json:"refused" doc:"Number of calls that would have been rejected"`
	Answered int    `json:"answered" doc:"How many of those calls were in fact answered"`
}

// DryRunBlacklist tests blacklist parameters against the calls of the last day. It changes nothing.
func (c *Client) DryRunBlacklist(ctx context.Context, t BlacklistTrial) (out BlacklistDryRun, err error) {
	_, err = c.post(ctx, "/blacklist/dry-run", "", t, &out)
	return out, err
}
