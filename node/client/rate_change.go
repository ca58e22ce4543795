package client

import (
	"context"
	"strconv"

	"tandem/billing"
)

// RateChange is a new rate for one prefix. Omitted fields keep their current values.
type RateChange struct {
	Price      billing.Price   `json:"price" doc:"Price per minute"`
	Area       *string         `json:"area,omitempty" maxLength:"64" doc:"Name of the destination"`
	ConnectFee *billing.Amount `json:"connect_fee,omitempty" doc:"Fee for each call that lasts at least one second"`
	First      uint16          `json:"first,omitempty" doc:"First billing increment in seconds. If next is omitted, it also sets the further increments"`
	Next       uint16          `json:"next,omitempty" doc:"Further billing increments in seconds. If first is omitted, it gets the same value"`
	Minimum    *uint16         `json:"minimum,omitempty" doc:"Minimum billed duration in seconds"`
	Free       *uint16         `json:"free,omitempty" doc:"Seconds at the start of a call that are not billed"`
	From       string          `json:"from,omitempty" maxLength:"40" doc:"When the change takes effect. A date, or a date and time such as 2027-01-04 06:00, in the time zone of the table's calendar, or an RFC 3339 time; default: now"`
	Period     string          `json:"period,omitempty" maxLength:"64" doc:"Hours such as mon-fri 08:00-18:00, or a period of the table's calendar; absent for all remaining hours"`
	Class      string          `json:"class,omitempty" maxLength:"64" doc:"The calls that the rate applies to: an origin group, interstate, intrastate, indeterminate, invalid or other; absent for the base price"`
	Origins    string          `json:"origins,omitempty" maxLength:"32768" doc:"Create or replace the origin group that class names, with these caller prefixes, such as 33,43,49"`
	Kind       string          `json:"kind,omitempty" enum:"price,surcharge,locked" doc:"A surcharge is added to the base price, and a locked rate bars calls; default: price"`
	Sections   *string         `json:"sections,omitempty" maxLength:"400" doc:"Time spans at the start of a call that have their own fees, as SECONDS=FEE, such as 60=0.05,30=0.02; empty for none"`
	Keep       bool            `json:"keep,omitempty" doc:"Make the same change in each version that is scheduled for a later time. Otherwise the next such version replaces the price"`
}

// RateUndo is the request that reverts the change of a rate.
type RateUndo struct {
	Close  bool       `json:"close,omitempty" doc:"If true, remove the rate with the given from, period and class. Otherwise set the rate"`
	Change RateChange `json:"change" doc:"The body of the request that sets the rate, or the parameters of its removal"`
}

// RateVersion is a version of a rate table.
type RateVersion struct {
	Version  uint64 `json:"version" doc:"Version number"`
	State    string `json:"state" enum:"in-force,before,to-come,unfinished" doc:"in-force prices new calls, before was replaced, to-come is scheduled, and unfinished is an incomplete import"`
	Rows     uint32 `json:"rows" doc:"Number of imported rates"`
	Changes  int    `json:"changes,omitempty" doc:"Number of prefixes edited individually since the import"`
	Imported Time   `json:"imported,omitzero" doc:"When the version was imported"`
	From     Time   `json:"from,omitzero" doc:"When the version takes effect"`
	Memo     string `json:"memo,omitempty" doc:"Where the rates came from"`
}

// RateDifference is a prefix whose rates differ between two versions of a rate table.
type RateDifference struct {
	Prefix string `json:"prefix" doc:"Prefix of the callee numbers"`
	Old    []Rate `json:"old,omitempty" doc:"Rates of the prefix in the older version"`
	New    []Rate `json:"new,omitempty" doc:"Rates of the prefix in the newer version"`
}

// RateDiffQuery selects two versions of a rate table to compare.
type RateDiffQuery struct {
	Page
	Table    string
	Old, New uint64 // 0 means the previous version for Old, the active version for New
}

// At returns a copy of the query with its cursor set to cursor.
func (q RateDiffQuery) At(cursor string) RateDiffQuery {
	q.Cursor = cursor
	return q
}

// RateRollback selects the version of a rate table to withdraw.
type RateRollback struct {
	Version uint64 `json:"version,omitempty" doc:"Scheduled version to cancel; omit it to roll back the version in force"`
}

// SetRate changes the rate of one prefix, immediately or from a future time.
func (c *Client) SetRate(ctx context.Context, table, code string, s RateChange) (rate Rate, r Receipt, err error) {
	r, err = c.put(ctx, path("rate-tables", table, "rates", code), s, &rate)
	return rate, r, err
}

// RemoveRate removes the rate of one prefix, immediately or from a future time. It uses the fields From, Period, Class and
// Keep of the change.
func (c *Client) RemoveRate(ctx context.Context, table, code string, s RateChange) (d Done, err error) {
	v := Page{}.values()
	v.set("from", s.From)
	v.set("period", s.Period)
	if v.set("class", s.Class); s.Keep {
		v.set("keep", "true")
	}
	_, err = c.remove(ctx, path("rate-tables", table, "rates", code), v.Values, &d)
	return d, err
}

// RateVersions returns the versions of a table, oldest first.
func (c *Client) RateVersions(ctx context.Context, table string) ([]RateVersion, error) {
	list, err := fetch[RateVersion](ctx, c, path("rate-tables", table, "versions"), Page{}.values())
	return list.Items, err
}

// RateDiff returns a page of the prefixes whose rates differ between two versions of a table.
func (c *Client) RateDiff(ctx context.Context, q RateDiffQuery) (List[RateDifference], error) {
	v := q.values()
	for name, version := range map[string]uint64{"old": q.Old, "new": q.New} {
		if version != 0 {
			v.set(name, strconv.FormatUint(version, 10))
		}
	}
	return fetch[RateDifference](ctx, c, path("rate-tables", q.Table, "diff"), v)
}

// RollbackRates reverts a rate table to its previous version if version is 0. Otherwise it withdraws the given future
// version.
func (c *Client) RollbackRates(ctx context.Context, table string, version uint64) (t RateTable, r Receipt, err error) {
	r, err = c.post(ctx, path("rate-tables", table, "rollback"), NewKey(), RateRollback{Version: version}, &t)
	return t, r, err
}
