package client

import "context"

// StoredDay describes the CDRs and ledger transfers of one UTC day.
type StoredDay struct {
	Day       string `json:"day" example:"2026-11-21" doc:"Date in UTC, such as 2026-11-21"`
	CDRs      uint64 `json:"cdrs" doc:"CDRs written on this day, including purged CDRs"`
	Transfers uint64 `json:"transfers" doc:"Ledger transfers written on this day"`
	Bytes     uint64 `json:"bytes" doc:"Size of the day's sealed files"`
}

// Purge selects CDRs to erase. CDRs of answered calls and CDRs with a charge or cost are never erased.
type Purge struct {
	From       Time   `json:"from" doc:"Only calls that ended at or after this time"`
	To         Time   `json:"to" doc:"Only calls that ended before this time"`
	Source     string `json:"source,omitempty" maxLength:"64" doc:"Only calls from this IP address or network" example:"203.0.113.0/24"`
	Unanswered bool   `json:"unanswered,omitempty" doc:"Erase all unanswered calls, not only illegal calls"`
	DryRun     bool   `json:"dry_run,omitempty" doc:"Erase nothing, and return the number of selected CDRs as count"`
}

// StoredDays returns the days for which the node stores CDRs, newest first.
func (c *Client) StoredDays(ctx context.Context) (List[StoredDay], error) {
	return fetch[StoredDay](ctx, c, "/cdrs/days", Page{}.values())
}

// PurgeCDRs orders all nodes to erase CDRs. The nodes do so in the background. After a dry run, Done.Count is the
// number of CDRs that would be erased.
func (c *Client) PurgeCDRs(ctx context.Context, p Purge) (d Done, err error) {
	_, err = c.post(ctx, "/cdrs/purge", NewKey(), p, &d)
	return d, err
}
