package api

import (
	"context"
	"strconv"

	"tandem/node/api/internal/sheet"
	"tandem/node/api/view"
)

type csvAnswer struct {
	Index       uint64 `header:"X-Tandem-Index"`
	Type        string `header:"Content-Type"`
	Disposition string `header:"Content-Disposition"`
	Body        []byte
}

type exportRates struct {
	Named
	Reading
	Version uint64 `query:"version" doc:"Version of the rate table; default: the version in force"`
}

func (s *server) exportRates(_ context.Context, in *exportRates) (*csvAnswer, error) {
	l, err := s.rateBook().Version(in.ID, in.Version)
	if err != nil {
		return nil, err
	}
	body := view.RatesCSV(l.Rows.From(""))
	return &csvAnswer{
		Index: l.Index, Type: sheet.CSVType, Body: body,
		Disposition: "attachment; filename=" + strconv.Quote(in.ID+".csv"),
	}, nil
}
