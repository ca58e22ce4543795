// Package cdrfile encodes exported CDRs as CSV or JSON lines, and limits the number of concurrent exports.
//
// It does not decide what a user may see. Take a place in [Slots], then add redacted CDRs to a [File] and drain it.
package cdrfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"

	"tandem/node/client"
	"tandem/node/office/tabular"
)

// File buffers the part of an export that has not been sent yet.
type File struct {
	bytes.Buffer
	json    *json.Encoder // nil for CSV
	account string
	cells   []string
}

// MediaType returns the media type of the format "csv" or "ndjson".
func MediaType(format string) string {
	if format == "csv" {
		return "text/csv"
	}
	return "application/x-ndjson"
}

// New starts a file in the format "csv" or "ndjson". The reseller columns of CSV show the share of the given account,
// or else of the topmost reseller that a CDR lists.
func New(format, account string) *File {
	f := &File{account: account}
	if format == "csv" {
		f.columns(new(client.CDR), func(title, _ string) { f.cells = append(f.cells, title) })
		f.endLine()
	} else {
		f.json = json.NewEncoder(f)
		f.json.SetEscapeHTML(false)
	}
	return f
}

// Add appends one line for each CDR.
func (f *File) Add(list []client.CDR) error {
	for i := range list {
		if f.json == nil {
			f.columns(&list[i], func(_, value string) { f.cells = append(f.cells, value) })
			f.endLine()
		} else if err := f.json.Encode(&list[i]); err != nil {
			return err
		}
	}
	return nil
}

func (f *File) endLine() {
	f.Write(tabular.AppendCSV(f.AvailableBuffer(), f.cells))
	f.cells = f.cells[:0]
}

// columns lists the cells that are needed to write or check an invoice, or to dispute a carrier's charges.
func (f *File) columns(r *client.CDR, cell func(title, value string)) {
	var none client.CallRate
	var share client.Share
	for _, share = range r.Resellers {
		if share.Account == f.account {
			break
		}
	}
	sell, buy, resold := cmp.Or(r.Rate, &none), cmp.Or(r.CostRate, &none), len(r.Resellers) > 0
	cell("seq", number(r.Seq))
	cell("ended", r.Ended.String())
	cell("account", r.Account)
	cell("caller", cmp.Or(r.Caller, r.RawCaller))
	cell("callee", cmp.Or(r.Callee, r.RawCallee))
	cell("mapping_gateway", cmp.Or(r.MappingGateway, r.Source))
	cell("routing_gateway", r.RoutingGateway)
	cell("duration", seconds(r.Duration))
	cell("billed", seconds(r.Billed))
	cell("fee", r.Fee.String())
	cell("cost", r.Cost.String())
	cell("cur", r.Currency)
	cell("reason", r.Reason)
	cell("sip", number(uint64(r.SIPStatus)))
	cell("by", r.EndedBy)
	cell("estimated", strconv.FormatBool(r.Estimated))
	cell("started", r.Started.String())
	cell("answered", r.Answered.String())
	cell("carrier", r.Carrier)
	cell("rate", textIf(r.Rate != nil, sell.Price))
	cell("rate_prefix", sell.Prefix)
	cell("connect_fee", textIf(r.Rate != nil, sell.ConnectFee))
	cell("rate_table", sell.Table)
	cell("cost_rate", textIf(r.CostRate != nil, buy.Price))
	cell("cost_prefix", buy.Prefix)
	cell("cost_cur", r.CostCurrency)
	cell("source", r.Source)
	cell("sent_to", r.DestinationAddr)
	cell("sent_caller", r.SentCaller)
	cell("sent_callee", r.SentCallee)
	cell("q.850", number(uint64(r.Q850)))
	cell("call-id_a", r.SIPCallIDA)
	cell("call-id_b", r.SIPCallIDB)
	cell("amends", number(r.Amends))
	cell("tax", r.Tax.String())
	cell("cost_tax", r.CostTax.String())
	cell("mode", r.Mode)
	cell("area", cmp.Or(r.AreaName, sell.Area))
	cell("method", r.Method)
	cell("calls", number(uint64(max(r.Aggregate, 1))))
	cell("unrelayed", seconds(r.Unrelayed))
	cell("unsold", seconds(r.Unsold))
	cell("packages", client.PackagesText(r.Packages))
	cell("reseller", share.Account)
	cell("reseller_paid", textIf(resold, share.Fee))
	cell("rate_class", sell.Class)
	cell("cost_class", buy.Class)
	cell("reseller_tax", textIf(resold, share.Tax))
	cell("reseller_profit", textIf(resold, share.Profit))
	cell("reseller_prefix", cmp.Or(share.Rate, &none).Prefix)
}

func number(n uint64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatUint(n, 10)
}

func seconds(s client.Seconds) string {
	return strconv.FormatFloat(s.Duration().Seconds(), 'f', -1, 64)
}

func textIf[T fmt.Stringer](present bool, value T) string {
	if !present {
		return ""
	}
	return value.String()
}
