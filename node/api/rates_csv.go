package api

import (
	"bytes"
	"context"
	"encoding/csv"
	"iter"
	"strconv"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/node/client"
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

func (s *server) exportRates(_ context.Context, in *exportRates) (*csvAnswer, error) {
	l, err := s.version(in.ID, in.Version)
	if err != nil {
		return nil, err
	}
	body, err := writeRates(l.rows.From(""))
	if err != nil {
		return nil, err
	}
	return &csvAnswer{
		Index: l.index, Type: csvType, Body: body,
		Disposition: "attachment; filename=" + strconv.Quote(in.ID+".csv"),
	}, nil
}

// writeRates prints rows as an import reads them.
func writeRates(rows iter.Seq[*rates.RateRow]) ([]byte, error) {
	var b bytes.Buffer
	w := csv.NewWriter(&b)
	if err := w.Write(client.RateColumns[:]); err != nil {
		return nil, err
	}
	for r := range rows {
		err := w.Write([]string{
			r.Prefix, r.Area, r.Price.String(), r.ConnectFee.String(), seconds(r.First), seconds(r.Next), seconds(r.Minimum), seconds(r.Free),
			instant(r.From), instant(r.Until), r.Period,
		})
		if err != nil {
			return nil, err
		}
	}
	w.Flush()
	return b.Bytes(), w.Error()
}

func seconds(n uint16) string { return strconv.Itoa(int(n)) }

func instant(i core.Instant) string {
	if i == 0 {
		return ""
	}
	return time.Unix(int64(i), 0).UTC().Format(time.RFC3339)
}
