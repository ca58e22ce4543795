package sip_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"tandem/sip"
)

// A carrier's dispatcher delivers the INVITE and leaves the path, so later requests go to the Contact on a new
// connection (RFC 3261 section 12.2.1.1). A phone whose Contact is the far end of its connection is not dialled. A peer
// that cannot be dialled gets the BYE on its existing connection.
func TestNextHopOverTCP(t *testing.T) {
	for _, tt := range []struct {
		name, via, contact, route string
		dialled                   string // where the BYE is expected; empty: on the caller's connection
	}{
		{"the caller himself", "192.0.2.9:5060", "<sip:1@192.0.2.9:5060;transport=tcp>", "", ""},
		{"behind a NAT", "10.1.1.1:5060", "<sip:1@10.1.1.1:5060;transport=tcp>", "", ""},
		{"an element behind a dispatcher", "192.0.2.9:5060", "<sip:1@192.0.2.70:5080;transport=tcp>", "", "192.0.2.70:5080"},
		{"the same, on the dispatcher's host", "192.0.2.9:5060", "<sip:1@192.0.2.9:5080;transport=tcp>", "", "192.0.2.9:5080"},
		{"a proxy that stays", "192.0.2.9:5060", "<sip:1@192.0.2.70:5080;transport=tcp>", "<sip:192.0.2.71:5060;transport=tcp;lr>", "192.0.2.71:5060"},
		{"a name", "sip.example.com:5060", "<sip:1@sip.example.com;transport=tcp>", "", ""},
		{"nobody listens there", "192.0.2.9:5060", "<sip:1@192.0.2.77:5080;transport=tcp>", "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork()
				b := n.start(t, "192.0.2.2:5060")
				var dialog sip.Dialog
				b.request = func(req *sip.Request, tx *sip.ServerTx) {
					if req.Method == sip.INVITE {
						var ok *sip.Response
						ok, dialog = answer(t, b, req.Invite("tt"))
						tx.Respond(ok)
					}
				}
				nc := dialTCP(t, n, "192.0.2.9", b)
				home := lines(nc)
				headers := []string{"Via: SIP/2.0/TCP " + tt.via + ";branch=z9hG4bK1", "CSeq: 1 INVITE", "Content-Length: 0", "Contact: " + tt.contact}
				if tt.route != "" {
					headers = append(headers, "Record-Route: "+tt.route)
				}
				nc.Write(message("INVITE sip:2@192.0.2.2 SIP/2.0", headers...))
				synctest.Wait()
				if got := <-home; got != "SIP/2.0 200 OK" {
					t.Fatalf("answer %q", got)
				}
				raw, err := dialog.MarshalBinary() // on another node too
				if err == nil {
					err = dialog.UnmarshalBinary(raw)
				}
				if err != nil {
					t.Fatal(err)
				}
				bye := dialog.Request(sip.BYE)
				got := home
				if tt.dialled != "" {
					at := n.listen(tt.dialled)
					b.Endpoint.Request(bye, sip.Options{}, nil)
					synctest.Wait()
					there, err := at.Accept()
					if err != nil {
						t.Fatal(err)
					}
					defer there.Close()
					got = lines(there)
				} else {
					b.Endpoint.Request(bye, sip.Options{}, nil)
				}
				synctest.Wait()
				if len(got) != 1 || !strings.HasPrefix(<-got, "BYE sip:1@") {
					t.Error("no BYE came there")
				}
			})
		})
	}
}

// If our Contact has a host name, the Via has it too, including in requests that another node sends in the dialog.
func TestViaCarriesTheNameOfTheContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		a := n.start(t, "192.0.2.1:5060")
		far := n.packet("192.0.2.2:5060")
		req, err := sip.NewInvite(sip.InviteSpec{
			URI: "sip:2@192.0.2.2", Dest: sip.Peer{Addr: far.addr}, CallID: "c", FromTag: "f", Branch: sip.Branch("b"), MaxForwards: 70,
			From: "<sip:1@sbc.example.com>", To: "<sip:2@192.0.2.2>", Contact: a.ContactAt("sbc.example.com", "leg", sip.Peer{}, 0),
		})
		if err != nil {
			t.Fatal(err)
		}
		a.Endpoint.Request(req, sip.Options{}, nil)
		const via = "Via: SIP/2.0/UDP sbc.example.com:5060;branch="
		if got := far.recv(); !strings.Contains(got, via) {
			t.Errorf("INVITE without our name in its Via:\n%s", got)
		}
		d := sip.Dialog{CallID: "c", LocalTag: "f", Local: req.From, Remote: req.To, RemoteTarget: "sip:2@192.0.2.2", Contact: "sip:leg@sbc.example.com:5060"}
		a.Endpoint.Request(d.Request(sip.BYE), sip.Options{}, nil)
		if got := far.recv(); !strings.Contains(got, "BYE") || !strings.Contains(got, via) {
			t.Errorf("BYE without our name in its Via:\n%s", got)
		}
	})
}
