package api

import (
	"context"
	"strconv"

	"tandem/node/api/view"
)

const csvType = "text/csv"

type csvAnswer struct {
	Index       uint64 `header:"X-Tandem-Index"`
	Type        string `header:"Content-Type"`
	Disposition string `header:"Content-Disposition"`
	Body        []byte
}

type exportRates struct {
	Named
	Reading
	Version uint64 `query:"version" doc:"Of the table; absent: that in force"`
}

func (s ratesAPI) exportRates(_ context.Context, in *exportRates) (*csvAnswer, error) {
	l, err := s.version(in.ID, in.Version)
	if err != nil {
		return nil, err
	}
	body, err := view.RatesCSV(l.rows.From(""))
	if err != nil {
		return nil, err
	}
	return &csvAnswer{
		Index: l.index, Type: csvType, Body: body,
		Disposition: "attachment; filename=" + strconv.Quote(in.ID+".csv"),
	}, nil
}
