package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseFeed(t *testing.T) {
	for feed, want := range map[string]string{
		"; DROP\r\n192.0.2.0/24 ; SBL1\r\n\n2001:db8::1 # exit": "[192.0.2.0/24 2001:db8::1] <nil>",
		"192.0.2.1\n<html>": "line 2",
		"# nothing today\n": "no networks",
	} {
		if got := fmt.Sprint(parseFeed(feed)); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", feed, got, want)
		}
	}
}
