package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"tandem/cmd/tandem/internal/cli"
	"tandem/node/client"
)

func TestPreviewNamesTheProfile(t *testing.T) {
	cmd := &cobra.Command{}
	answers := deckLayoutFlags(cmd)
	if err := cmd.ParseFlags([]string{
		"--column", "prefix=1", "--ignore-column", "5,6", "--ignore-column", "Quality, ASR", "--increments", "60/60",
	}); err != nil {
		t.Fatal(err)
	}
	profile, err := answers()
	if err != nil {
		t.Fatal(err)
	}
	got := importPreview(client.Import{Reading: client.DeckReading{Profile: &profile}})
	want := "not from this file: --increments 60/60 --column prefix=1 --ignore-column 5 --ignore-column 6 --ignore-column 'Quality, ASR'\n"
	if !strings.Contains(got, want) {
		t.Errorf("the preview lacks %q:\n%s", want, got)
	}
}

func TestAmbiguousDateNamesTheFlag(t *testing.T) {
	err := notImported("deck.csv", &client.Problem{Code: client.CodeInvalid, Errors: []client.FieldError{
		{Row: 2, Message: "the day or the month could come first: set dates to day-month-year or month-day-year"},
	}})
	if next := cli.Explain(err).Next; next != "repeat the command with --dates day-month-year or month-day-year" {
		t.Errorf("next: %s", next)
	}
}
