package call

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

var matrixSeed = flag.Uint64("matrix.seed", 1, "seed for the random cells of TestMatrix")

// matrixWays are the ways of joining two parties. Party A is in the call first, and party B is then called.
var matrixWays = []string{"direct", "forwarding", "did", "menu", "card", "callback", "blind", "attended"}

// matrixFeatures has one row for each aspect of a call. A cell has at most one feature from each row. Without any
// feature, both parties use SIP, PCMA and RFC 4733, and their gateways have the default settings.
var matrixFeatures = [][]string{
	{"early"}, // B sends early media
	{"a-holds", "b-holds"},
	// A party changes to PCMU. With "alone", the other party lacks PCMU.
	{"a-changes", "b-changes", "a-changes-alone", "b-changes-alone"},
	// A has only G.722, or both have only Opus and prefer different payload types.
	{"g722", "opus"},
	{"renumbered"},              // B answers with its own dynamic payload types
	{"no-offer", "needs-offer"}, // the caller sends no offer; with "needs-offer", B rejects such an INVITE
	// The party uses one DTMF method, which is set on its gateway. "tones" is "inband" without that setting.
	{"a-rtp", "a-info", "a-inband"},
	{"b-rtp", "b-info", "b-inband", "b-tones"},
	{"silent", "long-key"}, // keys are pressed while no audio is sent, or are held down
	{"a-faxes", "b-faxes"},
	{"a-srtp", "b-srtp", "srtp-pass"}, // --srtp on for one party, or two SRTP devices with default settings
	{"recorded", "language"},          // with "language", each party has the recording announced in its own language
	{"a-h323-fast", "a-h323-slow", "a-browser"},
	{"b-h323-fast", "b-h323-slow", "b-browser"},
	{"takeover", "displaced"}, // after each step, another node takes over at the same or at another address
}

const (
	aH323   = "a-h323-fast a-h323-slow"
	bH323   = "b-h323-fast b-h323-slow"
	anyH323 = aH323 + " " + bH323
	aLegs   = aH323 + " a-srtp a-browser" // the kinds of leg other than plain SIP
	bLegs   = bH323 + " b-srtp b-browser"
	noOffer = "no-offer needs-offer"
)

// matrixLimit applies to the cells that have a name from each of its lists.
type matrixLimit struct {
	lists  []string
	reason string
}

// matrixImpossible lists the combinations that are not run.
var matrixImpossible = []matrixLimit{
	{[]string{"attended", "early"}, "both parties have answered before they are joined"},
	{[]string{"callback", noOffer + " srtp-pass"}, "the switch makes the first offer to both parties"},
	{[]string{"direct forwarding did", noOffer, "early"}, "without PRACK, the caller has no session before the 200"},
	{[]string{"direct forwarding did menu card", noOffer, aH323}, "slow start is the H.323 form of a call without an offer"},
	{[]string{noOffer, "srtp-pass"}, "the caller has offered no SRTP that could be passed on"},
	{[]string{"a-inband", "g722 opus"}, "tones need G.711"},
	{[]string{"b-inband b-tones", "opus"}, "tones need G.711"},
	{[]string{anyH323, "opus srtp-pass"}, "H.323 has neither Opus nor SRTP"},
	{[]string{aH323, "a-srtp a-info"}, "these features exist only in SIP"},
	{[]string{bH323, "b-srtp b-info b-tones renumbered needs-offer"}, "these features exist only in SIP"},
	{[]string{"a-browser", "a-srtp srtp-pass a-faxes"}, "a browser has neither SDES nor T.38"},
	{[]string{"b-browser", "b-srtp srtp-pass b-faxes"}, "a browser has neither SDES nor T.38"},
	{[]string{anyH323, "displaced"}, "a TCP connection cannot move to another address"},
}

// matrixRejected lists the intended rejections. Their cells check that the request fails and that the audio continues.
var matrixRejected = []matrixLimit{
	{[]string{"a-faxes b-faxes", "a-srtp b-srtp srtp-pass a-browser b-browser"}, "T.38 would end the encryption of a leg"},
}

// matrixCell is a way of joining, followed by features.
type matrixCell []string

// has reports whether the cell has any name of a space-separated list.
func (c matrixCell) has(names string) bool {
	return slices.ContainsFunc(strings.Fields(names), func(name string) bool { return slices.Contains(c, name) })
}

func (c matrixCell) within(l matrixLimit) bool {
	return !slices.ContainsFunc(l.lists, func(names string) bool { return !c.has(names) })
}

func (c matrixCell) possible() bool { return !slices.ContainsFunc(matrixImpossible, c.within) }

// matrixCells returns each feature alone, all pairs of features, and random larger combinations. With -short, it
// returns only a sample of the pairs, and fewer larger combinations. Handshakes are slow, so the ways share the
// pairs with a browser, and each pair runs in every third way. A browser meets each other kind of leg in all ways.
func matrixCells(way string, random *rand.Rand) []matrixCell {
	cells, turn := []matrixCell{{way, "plain"}}, slices.Index(matrixWays, way)
	for i, row := range matrixFeatures {
		for _, first := range row {
			cells = append(cells, matrixCell{way, first})
			for _, second := range slices.Concat(matrixFeatures[i+1:]...) {
				c := matrixCell{way, first, second}
				due := !c.has("a-browser b-browser") || c.has(aLegs) && c.has(bLegs)
				if !due {
					turn++
					due = turn%3 == 0
				}
				if random.IntN(30) == 0 || due && !testing.Short() {
					cells = append(cells, c)
				}
			}
		}
	}
	cells = slices.DeleteFunc(cells, func(c matrixCell) bool { return !c.possible() })
	total := len(cells) + 25
	if testing.Short() {
		total = len(cells) + 4
	}
	for len(cells) < total {
		c := matrixCell{way}
		for _, row := range matrixFeatures {
			if random.IntN(5) < 2 {
				c = append(c, row[random.IntN(len(row))])
			}
		}
		if len(c) > 3 && c.possible() {
			cells = append(cells, c)
		}
	}
	return cells
}

// TestMatrix checks that two parties get the same features however they were joined. Every cell checks the audio and
// the keys in both directions. A failing cell prints its signalling. To run one cell:
//
//	go test ./node/call -run 'TestMatrix/menu/^a-holds,g722$'
func TestMatrix(t *testing.T) {
	for i, way := range matrixWays {
		t.Run(way, func(t *testing.T) {
			for _, c := range matrixCells(way, rand.New(rand.NewPCG(*matrixSeed, uint64(i)))) {
				t.Run(strings.Join(c[1:], ","), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { newMatrixCall(t, c).run() })
				})
			}
		})
	}
}
