package invoices

import (
	"fmt"
	"strconv"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/table"
)

const (
	// MaxNextNumbers is the number of series that one [SetNumbers] command can name.
	MaxNextNumbers = 1000
	// maxSkipped is how many numbers of a series an operator can skip. It catches typing errors, which cannot be undone.
	maxSkipped = maxDocuments
)

// SetNumbers skips the numbers of documents that a restore has lost. After a restore, no document is issued until an
// operator confirms the next numbers (RULES.md, rule 19).
type SetNumbers struct {
	// Next holds the next number of some series, such as "INV-2027-000018". Other series continue without a gap.
	Next []string
	// Confirm resumes invoicing. A restore sends the numbers that it has found without Confirm. Invoicing then waits,
	// and numbers that are too low are ignored.
	Confirm bool
}

// Kind returns [core.KindSetInvoiceNumbers].
func (*SetNumbers) Kind() core.Kind { return core.KindSetInvoiceNumbers }

// Subject implements [Command].
func (*SetNumbers) Subject() core.Subject {
	return core.Subject{Kind: core.SubjectCluster, ID: "cluster"}
}

// Fields implements [core.Encodable].
func (b *SetNumbers) Fields(c *wire.Codec) {
	wire.Slice(c, &b.Next, MaxNextNumbers, wireNumber)
	c.Bool(&b.Confirm)
	c.Extra().End()
}

func (b *SetNumbers) apply(_ *core.Tx, s *State) core.Outcome {
	for _, number := range b.Next {
		k, next, ok := parseNumber(number)
		switch n, _ := table.Copy(s.series, k); {
		case !ok:
			return core.Invalidf("next", "%q is not a complete number such as INV-2027-000018", number)
		case !b.Confirm:
		case next <= n.Last:
			return core.Invalidf("next", "%s has already been used: the lowest unused number is %s", number, k.number(n.Last+1))
		case next > n.Last+1 && !s.Paused():
			return core.Reject(core.Conflict, fmt.Sprintf("numbers can be skipped only after a restore, before they are confirmed: "+
				"to avoid %s, change the prefix in the letterhead", k.number(n.Last+1)))
		case next > n.Last+1+maxSkipped:
			return core.Invalidf("next", "%s would skip more than %d numbers", number, maxSkipped)
		}
	}
	for _, number := range b.Next {
		k, next, _ := parseNumber(number)
		if n, _ := table.Copy(s.series, k); next > n.Last+1 {
			skipped := next - 1 - n.Last
			s.series.Put(k, series{Last: next - 1, Deleted: n.Deleted + skipped})
			s.ix.newest += skipped
		}
	}
	s.env.Head.InvoicesPaused = !b.Confirm
	return core.Outcome{}
}

// parseNumber splits the number of a document into its series and its counter.
func parseNumber(number string) (k seriesKey, n uint64, ok bool) {
	start := strings.TrimRight(number, "0123456789")
	dot := strings.LastIndexByte(start, '.')
	k = seriesKey{Reseller: start[:max(dot, 0)], Prefix: start[dot+1:]}
	n, err := strconv.ParseUint(number[len(start):], 10, 40)
	return k, n, err == nil && n > 0 && k.number(n) == number && core.IsName(k.Prefix) && (k.Reseller == "" || core.IsName(k.Reseller))
}

// Paused reports whether invoicing waits for an operator to confirm the next numbers.
func (s *State) Paused() bool { return s.env.Head.InvoicesPaused }

// NextNumbers returns the next number of each series that has been used, sorted by seller and prefix.
func (s *State) NextNumbers() []string {
	numbers := []string{}
	for _, k := range s.series.Keys() {
		numbers = append(numbers, k.number(s.series.Get(k).Last+1))
	}
	return numbers
}
