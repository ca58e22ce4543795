// Command tandem-export writes the data of build 508b8565 as an export, which "tandem cluster import" of a later release
// reads. It compiles only inside a checkout of that commit; `make old-exporter` builds it there.
//
// It reads the data directory of a stopped node, or a backup, and changes neither. It converts each record to its form
// at feature level 1, and prints what it has converted or left out.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"unicode/utf8"
)

type options struct {
	data, backup, passphraseFile, out string
	incomplete                        bool
}

func main() {
	var o options
	flag.StringVar(&o.data, "data-dir", "", "the data `directory` of a stopped node; with --backup, it needs only the node's pki/")
	flag.StringVar(&o.backup, "backup", "", "read this backup `file` instead of the node's log and CDRs")
	flag.StringVar(&o.passphraseFile, "passphrase-file", "", "the `file` with the passphrase that encrypts the secrets in the export")
	flag.StringVar(&o.out, "out", "", "the `directory` to create for the export")
	flag.BoolVar(&o.incomplete, "allow-incomplete", false, "export although history is missing, or calls are in progress and will never be charged")
	flag.Parse()
	if o.data == "" || o.passphraseFile == "" || o.out == "" || flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "Usage: tandem-export --data-dir DIR [--backup FILE] --passphrase-file FILE --out DIR")
		flag.PrintDefaults()
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	if stop(); err != nil {
		fmt.Fprintln(os.Stderr, "nothing exported:", err)
		os.Exit(1)
	}
}

// run writes the export. If it fails, it leaves no directory behind.
func run(ctx context.Context, o options) (err error) {
	passphrase, err := readPassphrase(o.passphraseFile)
	if err != nil {
		return err
	}
	if err := os.Mkdir(o.out, 0o700); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(o.out))
		}
	}()
	from, err := open(ctx, o, filepath.Join(o.out, "scratch"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, from.close()) }()
	out, err := newWriter(o.out, passphrase)
	if err != nil {
		return err
	}
	x := &exporter{source: from, out: out, incomplete: o.incomplete}
	if err := x.export(ctx); err != nil {
		return err
	}
	for _, f := range out.files {
		fmt.Printf("%10d  %s\n", f.Rows, f.Name)
	}
	fmt.Printf("\nExported the state of %s to %s. Please note:\n", from.state.At().Std().Format("2006-01-02 15:04:05 UTC"), o.out)
	for _, note := range x.notes {
		fmt.Println("*", note)
	}
	return nil
}

// readPassphrase ignores a byte order mark and a final line break, as the import does.
func readPassphrase(path string) (string, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	text = bytes.TrimRight(bytes.TrimPrefix(text, []byte("\ufeff")), "\r\n")
	if !utf8.Valid(text) || utf8.RuneCount(text) < minPassphrase || bytes.ContainsAny(text, "\x00\r\n") {
		return "", fmt.Errorf("%s must hold one line of UTF-8 text with at least %d characters", path, minPassphrase)
	}
	return string(text), nil
}

const minPassphrase = 12
