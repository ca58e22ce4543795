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

// BlacklistEntry is one entry of the dynamic blacklist, with its evidence.
type BlacklistEntry struct {
	Number   string  `json:"number" doc:"Or an IP address"`
	List     string  `json:"list" enum:"malicious,no-answer,concurrent,address"`
	Scope    string  `json:"scope,omitempty" doc:"Routing gateway; of an address the user whose password was wrong; absent: everywhere"`
	Account  string  `json:"account,omitempty" doc:"Ingress account whose calls are refused; absent: all"`
	Manual   bool    `json:"manual,omitempty" doc:"Added by an operator"`
	Since    Time    `json:"since"`
	Until    Time    `json:"until,omitzero" doc:"absent: until it is deleted"`
	Limit    uint32  `json:"limit,omitempty" doc:"Evidence: count reached limit within window"`
	Count    uint32  `json:"count,omitempty"`
	Window   Seconds `json:"window,omitzero"`
	First    Time    `json:"first,omitzero" doc:"First and last event of the window"`
	LastCall Time    `json:"last_call,omitzero"`
	Node     string  `json:"node,omitempty" doc:"That saw the last call"`
	Sample   string  `json:"sample,omitempty" doc:"An example of the other party"`
	Hits     uint64  `json:"hits" doc:"Calls refused by this entry"`
	Memo     string  `json:"memo,omitempty"`
}

// BlacklistEntrySettings holds the settings of a blacklist entry that an operator adds.
type BlacklistEntrySettings struct {
	List    string  `json:"list,omitempty" enum:"malicious,no-answer,concurrent,address" doc:"absent: malicious, or address for an IP address"`
	Scope   string  `json:"scope,omitempty" doc:"Routing gateway; absent: everywhere"`
	Account string  `json:"account,omitempty" doc:"Ingress account; absent: all"`
	For     Seconds `json:"for,omitzero" doc:"How long; absent: as SS_SIP_DYNAMIC_BLACKLIST_EXPIRE says"`
	Forever bool    `json:"forever,omitempty" doc:"Until it is deleted"`
	Memo    string  `json:"memo,omitempty" maxLength:"256" doc:"For people: why"`
}

// BlacklistQuery selects entries of the dynamic blacklist.
type BlacklistQuery struct {
	Page
	List    string // name of a list; empty selects all lists
	Scope   string // routing gateway; empty: all
	Account string // account ID; empty selects all accounts
}

// At returns a copy of the query with its cursor set to cursor.
func (q BlacklistQuery) At(cursor string) BlacklistQuery {
	q.Cursor = cursor
	return q
}

// NumberList is a named list of complete phone numbers, not prefixes. The list "whitelist" overrides every blacklist.
// Numbers on the list "emergency" bypass account locks, balance checks, limits and other lists.
type NumberList struct {
	Name string `json:"name"`
	NumberListSettings
	Count int `json:"count" doc:"Of its numbers, which a page of lists leaves out"`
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
// all entries of the number.
func (c *Client) DeleteBlacklistEntry(ctx context.Context, number, list, scope string) (d Done, err error) {
	q := query{url.Values{}}
	q.set("list", list)
	q.set("scope", scope)
	_, err = c.remove(ctx, path("blacklist", number), q.Values, &d)
	return d, err
}

// NumberGroup is a named set of numbers and prefixes that several number lists can share.
type NumberGroup struct {
	ID string `json:"id"`
	NumberGroupSettings
}

// BlacklistTrial holds the parameter values to test in a dry run of the blacklist.
type BlacklistTrial struct {
	Parameters map[string]string `json:"parameters,omitempty" maxProperties:"32" doc:"Values in place of those in force, by name"`
}

// BlacklistDryRun reports how the blacklist would have affected past calls.
type BlacklistDryRun struct {
	Since    Time      `json:"since" doc:"A day ago, or the end of the 500,000th call from now back"`
	Records  int       `json:"records" doc:"That were read"`
	Numbers  int       `json:"numbers" doc:"That would have been blocked"`
	Refused  int       `json:"refused" doc:"Calls that would have been refused"`
	Answered int       `json:"answered" doc:"Of those, the calls that were in fact answered"`
	Listings []Listing `json:"listings" nullable:"false" doc:"The 200 numbers with the most refused calls"`
}

// Listing is a number that would have been blocked, according to a dry run.
type Listing struct {
	Number   string `json:"number"`
	List     string `json:"list" enum:"malicious,no-answer,concurrent"`
	Account  string `json:"account,omitempty" doc:"absent: for all accounts"`
	At       Time   `json:"at" doc:"For the first time"`
	Refused  int    `json:"refused"`
	Answered int    `json:"answered"`
}

// DryRunBlacklist tests blacklist parameters against the calls of the last day. It changes nothing.
func (c *Client) DryRunBlacklist(ctx context.Context, t BlacklistTrial) (out BlacklistDryRun, err error) {
	_, err = c.post(ctx, "/blacklist/dry-run", "", t, &out)
	return out, err
}
