package cli

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"tandem/cmd/tandem/render"
	"tandem/cmd/tandem/settings"
	"tandem/node"
	"tandem/node/client"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/setup"
)

// The exit codes.
const (
	ExitOK          = 0
	ExitFailed      = 1
	ExitUsage       = 2
	ExitUnreachable = 3
	ExitNoLeader    = 4
	ExitBreached    = 5 // a threshold
	ExitRefused     = 6 // by a safety check: repeat with --yes
)

// Failure is an error as people see it: what, why, next.
type Failure struct {
	Code int
	What string // one line
	Why  string // may be empty; several lines are allowed
	Next string // a command, or what to look at
}

// Error implements error.
func (f *Failure) Error() string { return f.What }

// Text prints the three parts.
func (f *Failure) Text(p render.Printer) string {
	var b strings.Builder
	what, rest, _ := strings.Cut(f.What, "\n")
	fmt.Fprintf(&b, "%s %s\n", p.Bad("error:"), what)
	for _, block := range []string{rest, f.Why} {
		if block == "" {
			continue
		}
		for line := range strings.SplitSeq(block, "\n") {
			fmt.Fprintf(&b, "  %s\n", line)
		}
	}
	if f.Next != "" {
		fmt.Fprintf(&b, "  next: %s\n", f.Next)
	}
	return b.String()
}

// Refused is a command that needs --yes.
func Refused(what, why string) error {
	return &Failure{Code: ExitRefused, What: "refusing to " + what, Why: why, Next: "repeat with --yes"}
}

// Usage reports err as a mistake in the command line.
func Usage(err error) *Failure {
	what, more, _ := strings.Cut(err.Error(), "\n")
	return &Failure{Code: ExitUsage, What: what, Why: strings.TrimSpace(more)}
}

// BadUsage is a mistake in a command line that only the command itself finds.
func BadUsage(format string, args ...any) error { return Usage(fmt.Errorf(format, args...)) }

// Explain finds the three parts of an error. What stands before a problem of the
// API in the error's text says what was not done.
func Explain(err error) *Failure {
	var f *Failure
	var problem *client.Problem
	var away *client.UnreachableError
	var file *config.Error
	var untrusted x509.UnknownAuthorityError
	switch {
	case errors.As(err, &f):
		return f
	case errors.As(err, &problem):
		return ExplainProblem(err, problem)
	case errors.As(err, &untrusted):
		return &Failure{
			Code: ExitUnreachable, What: "the node's certificate is not of a known CA", Why: err.Error(),
			Next: "--ca FILE with the cluster's ca.pem (TANDEM_CA)",
		}
	case errors.As(err, &away):
		return &Failure{
			Code: ExitUnreachable, What: strings.TrimSuffix(err.Error(), away.Error()) + "no node answers at " + strings.Join(away.Addrs, ", "),
			Why: away.Err.Error(), Next: "tandem serve on that machine, or another node: --addr HOST:PORT (TANDEM_ADDR)",
		}
	case errors.Is(err, datadir.ErrNotInitialized):
		return &Failure{Code: ExitFailed, What: err.Error(), Next: "tandem init --nodes NAME=IP,... --dir DIR"}
	case errors.As(err, &file):
		next := "tandem config check " + file.File
		if _, err := os.Stat(file.File); errors.Is(err, fs.ErrNotExist) {
			next = "--config FILE (TANDEM_CONFIG); tandem init makes one"
		}
		return &Failure{Code: ExitFailed, What: err.Error(), Next: next}
	case errors.Is(err, node.ErrInUse):
		return &Failure{Code: ExitFailed, What: err.Error(), Next: "see who has it open: fuser FILE; a node runs once on its data_dir"}
	case errors.Is(err, node.ErrCorrupt):
		return &Failure{
			Code: ExitFailed, What: err.Error(), Why: "the disk does not hold what was written; nothing of it was used",
			Next: "if most of the other nodes are up, move raft/ out of the data_dir and start again: it is fetched from them",
		}
	case errors.Is(err, node.ErrRemoved):
		return &Failure{
			Code: ExitFailed, What: err.Error(), Why: "its certificate is not enough to come back",
			Next: "where TANDEM_ADDR leads to the others: tandem members admit NODE; then start it with an empty data_dir that has only pki/ and cluster.json",
		}
	case errors.Is(err, setup.ErrExists):
		return &Failure{
			Code: ExitFailed, What: err.Error(), Why: "keys and certificates are never overwritten",
			Next: "give other nodes, or another --dir",
		}
	case errors.Is(err, context.DeadlineExceeded):
		return &Failure{Code: ExitUnreachable, What: "no answer in time", Why: err.Error(), Next: "a longer --timeout, or another node: --addr"}
	case errors.Is(err, context.Canceled):
		return &Failure{Code: ExitFailed, What: "interrupted"}
	}
	return &Failure{Code: ExitFailed, What: err.Error()}
}

// maxRows is how many wrong rows or fields are printed.
const maxRows = 20

// ExplainProblem turns err, which wraps the API problem p, into a failure.
func ExplainProblem(err error, p *client.Problem) *Failure {
	f := &Failure{Code: ExitFailed, What: err.Error(), Next: p.Hint}
	if strings.Contains(p.Hint, "openapi.json") || p.Hint == client.GeneralHint(p.Status) {
		f.Next = "" // for programs; people get the command's --help
	}
	switch p.Code {
	case client.CodeNoLeader, client.CodeTimeout, client.CodeBusy:
		f.Code = ExitNoLeader
	case client.CodeUnauthorized:
		f.Next = cmp.Or(f.Next, "--token tandem_<id>_<secret> (TANDEM_TOKEN); tandem init printed the first one")
	case client.CodeConflict:
		f.Next = cmp.Or(f.Next, "change what stands in the way first, then repeat")
	case client.CodeInvalid:
		f.Next = cmp.Or(f.Next, "correct it and repeat; nothing was changed")
	}
	lines := make([]string, 0, len(p.Errors))
	for i, e := range p.Errors {
		f.What = strings.Replace(f.What, e.Location, field(e.Location), 1)
		if i == maxRows {
			lines = append(lines, fmt.Sprintf("and %d more", len(p.Errors)-i))
			break
		}
		lines = append(lines, fieldText(e))
	}
	// One field error says what the detail says already.
	if len(lines) > 1 || len(p.Errors) == 1 && p.Errors[0].Row > 0 {
		f.Why = strings.Join(lines, "\n")
	}
	if p.Code == client.CodeNoLeader {
		f.Why, f.Next = p.Hint, "tandem members --stale"
	}
	return f
}

// field is the name of a field without the part of the request that it came in.
func field(location string) string {
	_, name, ok := strings.Cut(location, ".")
	if !ok {
		return location
	}
	return name
}

func fieldText(e client.FieldError) string {
	if e.Row == 0 {
		return field(e.Location) + ": " + e.Message
	}
	text := fmt.Sprintf("row %-6d", e.Row)
	if e.Column != "" {
		text += fmt.Sprintf(" %s %q ", e.Column, e.Value)
	}
	return text + " " + e.Message
}

// Unpaid explains why money was not moved, or that it may have been: then another try has
// to be the same, with its key.
func Unpaid(what string, err error, again string) error {
	if !client.InDoubt(err) {
		return fmt.Errorf("%s: %w", what, err)
	}
	f := Explain(err)
	return &Failure{
		Code: f.Code, What: "no answer: the money may have been moved all the same",
		Why: strings.TrimSpace(f.What + "\n" + f.Why), Next: again + "   (moves it once, however often it is repeated)",
	}
}

// Once are the flags that make a payment the same one as before.
func Once(key, memo string) string {
	flags := " --key " + settings.Quote(key)
	if memo != "" {
		flags += " --memo " + settings.Quote(memo)
	}
	return flags
}

// NotFound takes a 404 out of an error when an object may be missing.
func NotFound(err error, allowed bool) (bool, error) {
	if allowed && IsNotFound(err) {
		return true, nil
	}
	return false, err
}

// IsNotFound reports whether err says that an object does not exist.
func IsNotFound(err error) bool {
	var p *client.Problem
	if errors.As(err, &p) {
		return p.Code == client.CodeNotFound
	}
	var f *Failure
	return errors.As(err, &f) && strings.HasSuffix(f.What, "is not there")
}

// Exists refuses to create what is there.
func Exists(kind, id, next string) error {
	return &Failure{Code: ExitFailed, What: fmt.Sprintf("%s %q is there already", kind, id), Why: "nothing was changed", Next: next}
}
