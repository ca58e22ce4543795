package acme

import "testing"

func TestErrorsHideTheDirectory(t *testing.T) {
	got := hideDirectory(`Get "https://ca.example.com/key/directory": refused; see https://docs.example.com/limits`, "https://ca.example.com/key/directory")
	if want := `Get "https://ca.example.com/(hidden)": refused; see https://docs.example.com/limits`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
