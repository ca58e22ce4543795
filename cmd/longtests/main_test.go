package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestShortened(t *testing.T) {
	for source, want := range map[string]string{
		`func TestA() { _ = testing.Short }; func TestB() {}`:                                   "^(TestA)$",
		`func TestA() { run(f) }; func TestB() { x.f() }; func f() { _ = testing.Short }`:       "^(TestA)$",
		`func TestA() { x().f() }; func TestB() { f() }; func (T) f() { _ = testing.Short }`:    "^(TestA)$",
		`func TestA() { _ = v.x }; func FuzzB() { _ = v }; var v = T{x: testing.Short}`:         "^(FuzzB|TestA)$",
		`func TestA() { rapid.Check(t, f) }; func TestB() { rapid.Int() }`:                      "^(TestA)$",
		`func TestA() { f() }; func f() { g() }; func g() { f(); _ = testing.Short }`:           "^(TestA)$",
		`func TestA() {}; func TestMain() { f() }; func f() { few = testing.Short }; var few T`: ".",
		`func TestA() { f() }; func f()`:                                                        "",
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "a_test.go"), []byte("package a; "+source), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := shortened(dir); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q (%v), want %q", source, got, err, want)
		}
	}
}
