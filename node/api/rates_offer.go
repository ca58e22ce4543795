package api

import (
	"context"
	"net/http"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/internal/sheet"
	"tandem/node/client"
	"tandem/node/office/deck"
)

func (s *server) addRateDecks(api huma.API) {
	op := openapi.Tagged("rates", openapi.Operation(api, http.MethodPost, "/rate-tables/{id}/rate-decks", "make-rate-deck", "Create a rate deck from a rate table, to send to a customer"))
	op.Responses["200"] = &huma.Response{Description: "The rate deck", Content: map[string]*huma.MediaType{sheet.CSVType: {}, sheet.WorkbookType: {}}}
	openapi.Register(api, s.takingFile(op, "The optional body is the deck that the customer received last time. "+
		"If you send it, the new deck marks the changes. Nothing is stored."), s.rateDeck)
}

type makeRateDeck struct {
	Named
	client.RateDeckQuery
}

func (in *makeRateDeck) markup() (deck.Markup, error) {
	var f problem.Fields
	m := deck.Markup{
		Percent:  problem.ParsedQuery(&f, "percent", in.Percent, billing.ParsePrice),
		Fixed:    problem.ParsedQuery(&f, "fixed", in.Fixed, billing.ParsePrice),
		Margin:   problem.ParsedQuery(&f, "min_margin", in.MinMargin, billing.ParsePrice),
		Decimals: problem.ParsedQuery(&f, "decimals", in.Decimals, strconv.Atoi),
	}
	return m, f.Err()
}

func (s *server) rateDeck(ctx context.Context, in *makeRateDeck) (*csvAnswer, error) {
	markup, err := in.markup()
	if err != nil {
		return nil, err
	}
	from, err := s.rateBook().TimeAt(in.ID, in.From)
	if err != nil {
		return nil, err
	}
	from = max(from, now())
	l, err := s.rateBook().TableVersionOf(in.ID, func(t rates.RateTable) uint64 { return t.InForce(from) })
	if err != nil {
		return nil, err
	}
	before, err := s.previousList(ctx)
	if err != nil {
		return nil, err
	}
	rows, err := markup.Apply(l.Rows.From(""))
	if err != nil {
		return nil, problem.BadField("query", "", "%v", err)
	}
	out := &csvAnswer{Index: l.Index, Disposition: "attachment; filename=" + strconv.Quote(in.ID+"."+in.Format)}
	out.Body, out.Type, err = sheet.WriteDeck(in.Format, deck.Offer(rows, before, l.Table.Currency, core.InstantOf(from)))
	return out, err
}

func (s *server) previousList(ctx context.Context) (*deck.Deck, error) {
	file, err := uploaded(ctx, client.MaxDeckFile)
	if len(file) == 0 {
		return new(deck.Deck), err
	}
	d, err := deck.Read(file, deck.Options{MaxRows: maxRowsFor(ctx), Yield: s.cfg.Background.Task()})
	switch {
	case err != nil:
		return nil, sheet.Unreadable(err, "send the previous rate deck exactly as the customer received it")
	case d.Wrong > 0:
		return nil, sheet.WrongRows(d)
	}
	return d, nil
}
