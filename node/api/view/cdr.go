package view

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/node/client"
	"tandem/node/client/cdrfield"
)

// SetCDR sets out to the API representation of a CDR. It leaves out the fields that depend on the state: the area's
// name, the account of the source and the profit.
func SetCDR(out *client.CDR, r *cdrs.CDR, serials core.Serials) {
	*out = client.CDR{
		MediaA: Media(r.MediaA), MediaB: Media(r.MediaB), Stored: r.Stored.Map(), Detail: showDetail(r),
		Attempts: showAttempts(r.Attempts), Skipped: showSkipped(r.Skipped), Owners: showOwners(r.Owners),
		Identity: showIdentity(r.Identity), Signed: showSignature(r.Signed()), Categories: r.Identity.Value().Categories,
		Packages: showPrepaid(r.Prepaid), TaxRate: r.TaxRate, Resellers: showShares(r),
	}
	setDescribed(out, r, serials)
	if r.Mode == cdrs.ModePurged {
		out.Call = "" // in this case the field holds a checksum, not a call ID
	}
	if r.RateTable != "" {
		out.Rate = showCallRate(r.RateTable, r.RateVersion, r.RatePrefix, r.Area, r.RatePeriod, r.Rate)
	}
	if r.CostVersion != 0 {
		out.CostRate = showCallRate("", r.CostVersion, r.CostPrefix, r.CostArea, r.CostPeriod, r.CostRate)
	}
	if r.Answered != 0 && out.Rate != nil {
		covered, rest := r.Cover().Split(r.Charged())
		out.Rate.Unrounded = r.Rate.Since(covered).Unrounded(rest)
	}
}

// setDescribed sets the fields whose values package cdrfield describes. The struct is generated from the same columns,
// so it has their order.
func setDescribed(out *client.CDR, r *cdrs.CDR, serials core.Serials) {
	members := reflect.ValueOf(out).Elem()
	for i, c := range cdrfield.Columns(cdrfield.API) {
		if c.Text != nil {
			members.Field(i).SetString(c.Text(r))
		}
		if c.Number == nil {
			continue
		}
		switch member, n := members.Field(i), c.Number(r, serials); c.Kind {
		case cdrfield.Flag:
			member.SetBool(n != 0)
		case cdrfield.Amount, cdrfield.Duration:
			member.SetInt(n)
		case cdrfield.Measure:
			*member.Addr().Interface().(**float64) = measured(n, cdrfield.Million)
		case cdrfield.Time:
			*member.Addr().Interface().(*client.Time) = Time(core.Time(n))
		default:
			member.SetUint(uint64(n))
		}
	}
}

// measured returns n/perOne, or nil if n is [cdrs.Unmeasured].
func measured(n, perOne int64) *float64 {
	if n == cdrs.Unmeasured {
		return nil
	}
	return new(float64(n) / float64(perOne))
}

// showDetail returns the CDR's detail, followed by notes on audio outages and waivers.
func showDetail(r *cdrs.CDR) string {
	detail := r.Detail
	if d := r.Unrelayed(); d > 0 {
		note := fmt.Sprintf("no node relayed the audio for %v; this time is not charged", d.Round(100*time.Millisecond))
		detail = strings.TrimPrefix(detail+"; "+note, "; ")
	}
	for _, w := range r.Waivers {
		note := fmt.Sprintf("%s %s waived (%s)", w.Amount, r.Currency, w.Reason)
		if w.Denied {
			note = fmt.Sprintf("not waived (%s), because the daily waiver budget does not cover it", w.Reason)
		}
		detail = strings.TrimPrefix(detail+"; "+note, "; ")
	}
	return detail
}
