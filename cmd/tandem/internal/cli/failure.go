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

	"github.com/spf13/cobra"

	"tandem/cluster/format"
	"tandem/cmd/tandem/internal/render"
	"tandem/cmd/tandem/internal/settings"
	"tandem/node/client"
	"tandem/node/host/config"
	"tandem/node/host/datadir"
	"tandem/node/host/setup"
	"tandem/node/open"
)

// ExportOldData is the advice for an error that wraps [format.ErrUnreleased].
const ExportOldData = "the data is unchanged; export the data of build 508b8565 with its exporter, and import it into a new cluster: tandem help old-data"

// Exit codes of the tandem program.
const (
	ExitOK          = 0
	ExitFailed      = 1
	ExitUsage       = 2
	ExitUnreachable = 3
	ExitNoLeader    = 4
	ExitBreached    = 5 // a threshold was breached
	ExitRefused     = 6 // a safety check rejected the command; repeat it with --yes
	ExitDrift       = 7 // the cluster differs from the files of "tandem apply"
)

// Failure is an error in the form that is shown to the user: what failed, why it failed, and what to do next. Code is
// the program's exit code.
type Failure struct {
	Code int
	What string // what failed, in one line
	Why  string // the cause; may be empty or have several lines
	Next string // a command to run next, or something to check
}

// Error implements error.
func (f *Failure) Error() string { return f.What }

// Text formats the failure for the user: what failed, why it failed, and what to do next.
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

// Refused returns the error for an action that the user must confirm with --yes. Its exit code is [ExitRefused].
func Refused(what, why string) error {
	return &Failure{Code: ExitRefused, What: "refusing to " + what, Why: why, Next: "repeat with --yes"}
}

// Usage converts err into a usage error, which has the exit code [ExitUsage].
func Usage(err error) *Failure {
	what, more, _ := strings.Cut(err.Error(), "\n")
	return &Failure{Code: ExitUsage, What: what, Why: strings.TrimSpace(more)}
}

// BadUsage returns a usage error with a formatted message. Commands use it for mistakes in the command line that the
// flag parser cannot detect.
func BadUsage(format string, args ...any) error { return Usage(fmt.Errorf(format, args...)) }

// Explain converts any error into a [Failure], and adds a cause and a next step for the errors that it knows. If err
// wraps an API problem, the text before the problem's message should say which action failed.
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
			Code: ExitUnreachable, What: "the node's certificate is not signed by a trusted CA", Why: err.Error(),
			Next: "set --ca or TANDEM_CA to the cluster's ca.pem",
		}
	case errors.As(err, &away) && !errors.Is(err, context.Canceled):
		return &Failure{
			Code: ExitUnreachable, What: strings.TrimSuffix(err.Error(), away.Error()) + "no node answers at " + strings.Join(away.Addrs, ", "),
			Why: away.Err.Error(), Next: "set --addr or TANDEM_ADDR to a node's address, as tandem init printed it; if it is correct, start that node",
		}
	case errors.Is(err, datadir.ErrNotInitialized):
		return &Failure{Code: ExitFailed, What: err.Error(), Next: "tandem init --nodes NAME=IP,... --dir DIR"}
	case errors.As(err, &file):
		next := "tandem config check " + file.File
		if _, err := os.Stat(file.File); errors.Is(err, fs.ErrNotExist) {
			next = "name the file with --config or TANDEM_CONFIG; tandem init creates it"
		}
		return &Failure{Code: ExitFailed, What: err.Error(), Next: next}
	case errors.Is(err, format.ErrUnreleased):
		return &Failure{Code: ExitFailed, What: err.Error(), Next: ExportOldData}
	case errors.Is(err, format.ErrMismatch):
		return &Failure{Code: ExitFailed, What: err.Error(), Next: "the data is unchanged; keep using the binary that wrote it, and upgrade one release at a time: tandem help cluster"}
	case errors.Is(err, open.ErrInUse):
		return &Failure{Code: ExitFailed, What: err.Error(), Next: "only one process can use a data directory; find the other process with fuser FILE"}
	case errors.Is(err, open.ErrCorrupt):
		return &Failure{
			Code: ExitFailed, What: err.Error(), Why: "the data on the disk is damaged, so the node did not use it",
			Next: "if a majority of the voters is up, move raft/ out of the data directory and start the node again; it " +
				"then fetches the state from the other nodes",
		}
	case errors.Is(err, open.ErrRemoved):
		return &Failure{
			Code: ExitFailed, What: err.Error(), Why: "a removed node cannot rejoin until an administrator admits it",
			Next: "run tandem node admit NODE against a running node; then start this node with a data directory that " +
				"contains only pki/ and cluster.json",
		}
	case errors.Is(err, setup.ErrExists):
		return &Failure{
			Code: ExitFailed, What: err.Error(), Why: "keys and certificates are never overwritten",
			Next: "choose other node names, or another --dir",
		}
	case errors.Is(err, context.DeadlineExceeded):
		return &Failure{Code: ExitUnreachable, What: "the request timed out", Why: err.Error(), Next: "raise --timeout, or choose another node with --addr"}
	case errors.Is(err, context.Canceled):
		return &Failure{Code: ExitFailed, What: "interrupted"}
	}
	return &Failure{Code: ExitFailed, What: err.Error()}
}

// maxRows is the maximum number of invalid rows or fields that an error message lists.
const maxRows = 20

// ExplainProblem converts err, which wraps the API problem p, into a [Failure].
func ExplainProblem(err error, p *client.Problem) *Failure {
	f := &Failure{Code: ExitFailed, What: err.Error(), Next: p.Hint}
	if strings.Contains(p.Hint, "openapi.json") || p.Hint == client.GeneralHint(p.Status) {
		f.Next = "" // this hint is meant for API clients; users have the command's --help
	}
	switch p.Code {
	case client.CodeNoLeader, client.CodeTimeout, client.CodeBusy:
		f.Code = ExitNoLeader
	case client.CodeUnauthorized:
		f.Next = cmp.Or(f.Next, "set --token or TANDEM_TOKEN to an API token; tandem init printed the first token")
	case client.CodeUnconfirmed:
		f.Code, f.Why, f.Next = ExitRefused, strings.Join(p.Warnings[min(1, len(p.Warnings)):], "\n"), "to make the change anyway, repeat with --yes"
	case client.CodeConflict:
		f.Next = cmp.Or(f.Next, "resolve the conflict, then repeat the command")
	case client.CodeInvalid:
		f.Next = cmp.Or(f.Next, "correct the command or its file, and repeat it") // its earlier requests may have succeeded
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
	// List the field errors, unless there is only one and it has no row number. That error would only repeat the main
	// error message.
	if len(lines) > 1 || len(p.Errors) == 1 && p.Errors[0].Row > 0 {
		f.Why = strings.Join(lines, "\n")
	}
	if len(p.Gaps) > 0 {
		f.Why, f.Next = strings.TrimSpace(GapLines(p.Gaps[1:])), cmp.Or(p.Gaps[0].Command, p.Gaps[0].Fix)
	}
	if p.Code == client.CodeNoLeader {
		f.Why, f.Next = p.Hint, "tandem cluster members --stale"
	}
	return f
}

// GapLines formats what an object lacks, with the command for each fix.
func GapLines(gaps []client.Gap) string {
	var b strings.Builder
	for _, g := range gaps {
		level := "warning"
		if g.Blocks {
			level = "missing"
		}
		fmt.Fprintf(&b, "%s: %s %s\n", level, g.Problem, g.Fix)
		if g.Command != "" {
			fmt.Fprintf(&b, "  fix: %s\n", g.Command)
		}
	}
	return b.String()
}

// field returns the field name in location without the prefix that names the part of the request. For example,
// "body.name" becomes "name".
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

// Unpaid returns the error to show for a failed payment request. If this attempt has certainly booked nothing, it
// returns the error of [NotDone]. If the outcome is unknown, the error warns that the payment may have been booked,
// and suggests a command for retrying. The last argument is that command, which must reuse the idempotency key of the
// failed request.
func Unpaid(cmd *cobra.Command, what string, err error, again string) error {
	if !client.InDoubt(err) {
		return NotDone(cmd, what, err)
	}
	f := Explain(err)
	return &Failure{
		Code: f.Code, What: "no answer: the payment may or may not have been booked",
		Why: strings.TrimSpace(f.What + "\n" + f.Why), Next: again + "   (safe to repeat: the payment is booked only once)",
	}
}

// CheckPayments is the last argument of [Unpaid] for a payment that can be booked only once even without a key.
const CheckPayments = "check the account's payments, and repeat the command if this payment is missing"

// NotDone returns err with the prefix what, for an attempt that has changed nothing. If the user has given --key, the
// attempt may be a retry, so the error warns about earlier attempts unless the cluster has ruled them out.
func NotDone(cmd *cobra.Command, what string, err error) error {
	err = fmt.Errorf("%s: %w", what, err)
	p, rejected := errors.AsType[*client.Problem](err)
	reused := rejected && p.Code == client.CodeKeyReused // its hint has the warning, and a retry would fail again
	if !cmd.Flags().Changed("key") || client.Settled(err) || reused {
		return err
	}
	f := Explain(err)
	f.Why = strings.TrimSpace(f.Why + "\nif you have used this --key before, that attempt may have succeeded: keep the key for a retry")
	return f
}

// Once returns the --key and --memo flags that a retry needs in order to be recognised as the same payment.
func Once(key, memo string) string {
	flags := " --key " + settings.Quote(key)
	if memo != "" {
		flags += " --memo " + settings.Quote(memo)
	}
	return flags
}

// NotFound lets a command ignore a 404 error. It returns true and nil if err is a 404 and the allowed argument is true.
// Otherwise it returns false and err.
func NotFound(err error, allowed bool) (bool, error) {
	if allowed && IsNotFound(err) {
		return true, nil
	}
	return false, err
}

// IsNotFound reports whether err says that an object does not exist.
func IsNotFound(err error) bool {
	if p, ok := errors.AsType[*client.Problem](err); ok {
		return p.Code == client.CodeNotFound
	}
	var f *Failure
	return errors.As(err, &f) && strings.HasSuffix(f.What, "not found")
}

// Exists returns the error for an attempt to create an object that already exists. The argument next tells the user
// what to do instead.
func Exists(kind, id, next string) error {
	return &Failure{Code: ExitFailed, What: fmt.Sprintf("%s %q already exists", kind, id), Why: "nothing was changed", Next: next}
}
