package legid

import (
	"net/netip"
	"strings"
	"testing"

	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

func TestNames(t *testing.T) {
	n, err := New([]byte("0123456789abcdef"))
	if err != nil {
		t.Fatal(err)
	}
	id := core.CallID{1, 2, 3}
	b := n.LegB(id, 3, 1)
	for text, want := range map[string]Name{
		b.CallID:       {LabelCallID, id, 3, 1},
		b.FromTag:      {labelFrom, id, 3, 1},
		b.Contact:      {labelCallee, id, 3, 1},
		n.ToTag(id):    {labelTo, id, 0, 0},
		n.ContactA(id): {labelCaller, id, 0, 0},
	} {
		got, ok := n.Parse(strings.ToUpper(text)) // some peers fold the case
		if !ok || got != want {
			t.Errorf("%s is %+v, %v; want %+v", text, got, ok, want)
		}
		if side := got.Leg(); (side == media.A) != (want.Label == labelTo || want.Label == labelCaller) {
			t.Errorf("%s names leg %s", text, side)
		}
	}
	branch := n.Branch(id, 3, 1, 0)
	if got, ok := n.Parse(strings.TrimPrefix(branch, "z9hG4bK")); !ok || got.Label != labelBranch {
		t.Errorf("branch %s is %+v, %v", branch, got, ok)
	}
	if b == n.LegB(id, 3, 2) || b == n.LegB(id, 2, 1) {
		t.Error("two tries have one name")
	}
}

func TestNamesAreNotMadeUp(t *testing.T) {
	n, err := New([]byte("0123456789abcdef"))
	if err != nil {
		t.Fatal(err)
	}
	other, err := New([]byte("fedcba9876543210"))
	if err != nil {
		t.Fatal(err)
	}
	tag := n.ToTag(core.CallID{9})
	for _, text := range []string{
		"", "a", strings.Repeat("a", 40), tag[:39], tag + "a", "c" + tag[1:], other.ToTag(core.CallID{9}), "ü" + tag[2:],
	} {
		if got, ok := n.Parse(text); ok {
			t.Errorf("%q is taken for %+v", text, got)
		}
	}
	if _, err := New([]byte("short")); err == nil {
		t.Error("a short key is taken")
	}
}

// TestNamesCall checks that a retransmitted INVITE gets the same call ID on every node, and any other INVITE a
// different one.
func TestNamesCall(t *testing.T) {
	n, err := New([]byte("0123456789abcdef"))
	if err != nil {
		t.Fatal(err)
	}
	make := func(change func(*sip.Request)) core.CallID {
		req := &sip.Request{
			CallID: "x", FromTag: "f", CSeq: 1, Branch: "z9hG4bKb",
			Source: sip.Peer{Addr: netip.MustParseAddrPort("10.0.0.1:5060")},
		}
		change(req)
		return n.Call(req)
	}
	first := make(func(*sip.Request) {})
	same := make(func(r *sip.Request) { r.Source.Addr = netip.MustParseAddrPort("[::ffff:10.0.0.1]:5062") })
	if first != same {
		t.Error("the source port or the form of the address makes another call")
	}
	for i, change := range []func(*sip.Request){
		func(r *sip.Request) { r.CallID = "y" },
		func(r *sip.Request) { r.FromTag = "" },
		func(r *sip.Request) { r.CSeq = 2 },
		func(r *sip.Request) { r.Branch = "z9hG4bKc" },
		func(r *sip.Request) { r.CallID, r.FromTag = "xf", "" },
		func(r *sip.Request) { r.Source.Addr = netip.MustParseAddrPort("10.0.0.2:5060") },
	} {
		if make(change) == first {
			t.Errorf("change %d names the same call", i)
		}
	}
}

func FuzzNames(f *testing.F) {
	n, err := New([]byte("0123456789abcdef"))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(n.ToTag(core.CallID{7}))
	f.Fuzz(func(t *testing.T, text string) {
		if nm, ok := n.Parse(text); ok && !strings.EqualFold(n.make(nm), text) {
			t.Errorf("%q is %+v, which is %q", text, nm, n.make(nm))
		}
	})
}
