// Package sheet connects the API to CSV and XLSX files. It parses import layouts, converts the errors of package deck
// to API error responses, and writes rows as a file. It never reads an HTTP request or the replicated state.
package sheet

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/node/api/internal/problem"
	"tandem/node/client"
	"tandem/node/office/deck"
	"tandem/node/office/tabular"
)

// LayoutOf parses the user's settings for reading a carrier's rate decks. The argument location names the request field
// for error messages.
func LayoutOf(location, text string) (l client.DeckLayout, err error) {
	data := []byte(cmp.Or(text, "{}"))
	var generic any
	if err := cmp.Or(json.Unmarshal(data, &generic), json.Unmarshal(data, &l)); err != nil {
		return l, problem.BadField(location, "", "%v", err)
	}
	if errs := huma.NewModelValidator().Validate(reflect.TypeFor[client.DeckLayout](), generic); len(errs) > 0 {
		return l, problem.BadField(location, "", "%s", problem.Shown(errs[0]))
	}
	return l, nil
}

// CSVType is the media type of a CSV file.
const CSVType = "text/csv"

// WrongRows returns a problem that lists each invalid row with the column and the reason.
func WrongRows(d *deck.Deck) error {
	p := problem.New(http.StatusUnprocessableEntity, client.CodeInvalid, "%d of %d rows are invalid (nothing was changed)", d.Wrong, max(d.Total, d.Wrong))
	if d.Total == 0 {
		p.Detail = fmt.Sprintf("row %d: %s (nothing was changed)", d.Problems[0].Row, d.Problems[0].Message)
	}
	for _, e := range d.Problems {
		where := fmt.Sprintf("row %d", e.Row)
		if e.Column != "" {
			where += " column " + e.Column
		}
		p.Errors = append(p.Errors, client.FieldError{Location: where, Message: e.Message, Value: e.Value, Row: e.Row, Column: e.Column})
	}
	p.Reading = &d.Reading
	return p.WithHint("correct the file and import it again; a dry run (--dry-run) shows what would change")
}

// Unreadable converts an error from parsing an uploaded file, such as a rate deck, into an API error response.
func Unreadable(err error, hint string) error {
	why := ReasonOf(err)
	var open *deck.QuestionError
	switch {
	case errors.As(err, &open):
		p := problem.New(http.StatusUnprocessableEntity, client.CodeUnanswered, "some columns or notes in the file were not recognised (nothing was changed)")
		p.Errors, p.Reading = open.Questions, &open.Reading
		return p.WithHint("%s", hint)
	case errors.Is(err, tabular.ErrTooLarge):
		return problem.New(http.StatusRequestEntityTooLarge, client.CodeTooLarge, "%s (nothing was changed)", why).WithHint("split the file")
	case errors.Is(err, deck.ErrDeck):
		return problem.New(http.StatusUnprocessableEntity, client.CodeInvalid, "%s (nothing was changed)", why).WithHint("%s", hint)
	}
	return err
}

// ReasonOf returns the message of a rate deck error, without the generic prefix that [deck.ErrDeck] adds.
func ReasonOf(err error) string { return strings.TrimPrefix(err.Error(), deck.ErrDeck.Error()+": ") }

// WorkbookType is the media type of an XLSX file.
const WorkbookType = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"

// Write writes rows as csv or xlsx.
func Write(format string, rows iter.Seq[[]any]) (file []byte, contentType string, err error) {
	return written(format, rows, func(b io.Writer) error { return tabular.WriteXLSX(b, rows) })
}

// WriteDeck is like [Write] for the result of [deck.Offer]. A workbook gets separate sheets for origins and groups.
func WriteDeck(format string, offer iter.Seq[[]any]) (file []byte, contentType string, err error) {
	return written(format, offer, func(b io.Writer) error { return tabular.WriteSheets(b, deck.Workbook(offer)...) })
}

func written(format string, rows iter.Seq[[]any], workbook func(io.Writer) error) (file []byte, contentType string, err error) {
	write, contentType := func(b io.Writer) error { return tabular.WriteCSV(b, rows) }, CSVType
	if format == "xlsx" {
		write, contentType = workbook, WorkbookType
	}
	var b bytes.Buffer
	if err = write(&b); errors.Is(err, tabular.ErrTooManyRows) {
		err = problem.New(http.StatusRequestEntityTooLarge, client.CodeTooLarge, "%v", err).WithHint("export it as CSV instead")
	}
	return b.Bytes(), contentType, err
}
