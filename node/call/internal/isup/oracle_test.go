//go:build e2e

package isup

import (
	"bytes"
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"tandem/node/data/trace"
	"tandem/sip"
)

// tshark finds the changed IAM in our multipart body, and reads the numbers and the presentation that we have written.
func TestTsharkReadsIAM(t *testing.T) {
	change := Change{Callee: &Number{"442079460001", true}, Caller: &Number{"03012", false}, Hide: true}
	req := &sip.Request{Method: sip.INVITE, URI: "sip:1@b", From: "<sip:2@a>;tag=1", To: "<sip:1@b>", CallID: "1", CSeq: 1}
	req.SetBody("application/sdp", []byte("v=0\r\n"))
	req.Parts = []sip.Part{{Headers: sip.Headers{{Name: "Content-Type", Value: itu}}, Body: change.Apply(octets(sampleIAM), itu)}}
	at := netip.MustParseAddrPort("192.0.2.1:5060")
	var capture bytes.Buffer
	if err := trace.PCAP(&capture, []trace.Message{{Transport: "udp", Local: at, Peer: at, Raw: []byte(req.Text("SIP/2.0/UDP a"))}}); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("tshark", "-r", "-", "-T", "fields", "-E", "separator=/s")
	for field := range strings.FieldsSeq("isup.called isup.called_party_nature_of_address_indicator isup.calling " +
		"isup.address_presentation_restricted_indicator isup.hop_counter _ws.malformed") {
		cmd.Args = append(cmd.Args, "-e", field)
	}
	cmd.Stdin = &capture
	out, err := cmd.Output()
	if want := "442079460001F 4 03012 1 31"; err != nil || strings.TrimSpace(string(out)) != want {
		t.Errorf("tshark read %q, want %q: %v", out, want, err)
	}
}
