package api

import (
	"context"
	"net/http"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/client"
	"tandem/node/office/deck"
)

func (s ratesAPI) addPriceLists(api huma.API) {
	op := openapi.Tagged("rates", openapi.Operation(api, http.MethodPost, "/rate-tables/{id}/price-lists", "make-price-list", "Write the price list that a customer gets of a table"))
	op.Responses["200"] = &huma.Response{Description: "The list", Content: map[string]*huma.MediaType{csvType: {}, workbookType: {}}}
	openapi.Register(api, s.takingFile(op, "The body may be the list that the customer got before: changes are marked against it. Nothing is changed."), s.priceList)
}

type makePriceList struct {
	Named
	client.PriceListQuery
}

func (in *makePriceList) markup() (deck.Markup, error) {
	var f problem.Fields
	m := deck.Markup{
		Percent:  parsedQuery(&f, "percent", in.Percent, billing.ParsePrice),
		Fixed:    parsedQuery(&f, "fixed", in.Fixed, billing.ParsePrice),
		Margin:   parsedQuery(&f, "min_margin", in.MinMargin, billing.ParsePrice),
		Decimals: parsedQuery(&f, "decimals", in.Decimals, strconv.Atoi),
	}
	return m, f.Err()
}

// parsedQuery reads a parameter of the query, and notes it if it is wrong.
func parsedQuery[T any](f *problem.Fields, name, text string, parse func(string) (T, error)) T {
	v, err := parse(text)
	if err != nil {
		f.Add("query."+name, text, "%v", err)
	}
	return v
}

func (s ratesAPI) priceList(ctx context.Context, in *makePriceList) (*csvAnswer, error) {
	markup, err := in.markup()
	if err != nil {
		return nil, err
	}
	from, err := s.timeAt(in.ID, in.From)
	if err != nil {
		return nil, err
	}
	from = max(from, now())
	l, err := s.priceListOf(in.ID, func(t rates.RateTable) uint64 { return t.InForce(from) })
	if err != nil {
		return nil, err
	}
	before, err := previousList(ctx)
	if err != nil {
		return nil, err
	}
	rows, err := markup.Apply(l.rows.From(""))
	if err != nil {
		return nil, problem.BadField("query", "", "%v", err)
	}
	out := &csvAnswer{Index: l.index, Disposition: "attachment; filename=" + strconv.Quote(in.ID+"."+in.Format)}
	out.Body, out.Type, err = tableFile(in.Format, deck.Offer(rows, before, l.table.Currency, core.InstantOf(from)))
	return out, err
}

func previousList(ctx context.Context) (*deck.Deck, error) {
	file, err := uploaded(ctx, maxImport)
	if len(file) == 0 {
		return new(deck.Deck), err
	}
	d, err := deck.Read(file, deck.Options{MaxRows: maxRowsFor(ctx)})
	switch {
	case err != nil:
		return nil, unreadable(err, "send the previous list as the customer got it")
	case d.Wrong > 0:
		return nil, wrongRows(d)
	}
	return d, nil
}
