// Package cdrfile encodes exported CDRs as CSV or JSON lines, and limits the number of concurrent exports.
//
// It does not decide what a user may see. Take a place in [Slots], then add redacted CDRs to a [File] and drain it.
package cdrfile

import (
	"bytes"
	"encoding/json"

	"tandem/node/client"
	"tandem/node/client/cdrfield"
	"tandem/node/office/tabular"
)

// File buffers the part of an export that has not been sent yet.
type File struct {
	bytes.Buffer
	json    *json.Encoder // nil for CSV
	account string
	line    source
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
		for _, c := range cdrfield.Columns(cdrfield.Export) {
			f.cells = append(f.cells, c.Name)
		}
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
			f.line = sourceOf(&list[i], f.account)
			for _, cell := range cells {
				f.cells = append(f.cells, cell(&f.line))
			}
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
