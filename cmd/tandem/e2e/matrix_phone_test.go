//go:build e2e

package e2e_test

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"net/textproto"
	"strings"
	"testing"
	"time"

	"tandem/node/client"
	"tandem/sip/auth"
)

const phonePassword = "matrix-1"

// register turns a party into a phone with the run's called number, and registers it. SIPp cannot register itself,
// because it does not support SHA-256, which a node offers first.
func (r *run) register(t *testing.T, party string) {
	t.Helper()
	ctx := t.Context()
	if _, _, err := r.l.api.PutPhone(ctx, r.callee(), client.PhoneSettings{Account: r.id, Password: phonePassword}); err != nil {
		t.Fatal(err)
	}
	registerPhone(t, &net.UDPAddr{IP: net.ParseIP(r.ip(party)), Port: r.port(party)}, r.node, r.callee(), phonePassword)
}

// registerPhone registers a phone that listens at an address.
func registerPhone(t *testing.T, from *net.UDPAddr, at *member, number, password string) {
	t.Helper()
	to, err := net.ResolveUDPAddr("udp", at.sip())
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.DialUDP("udp", from, to)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	uri, proof := "sip:"+at.ip, ""
	var refused []byte
	for seq := 1; seq <= 2; seq++ {
		request := fmt.Sprintf("REGISTER %s SIP/2.0\nVia: SIP/2.0/UDP %s;branch=z9hG4bK%s%d\nFrom: <sip:%s@%s>;tag=r\nTo: <sip:%[5]s@%[6]s>\n"+
			"Call-ID: %[3]s-register\nCSeq: %[4]d REGISTER\nContact: <sip:%[5]s@%[2]s>\nExpires: 300\nMax-Forwards: 70\n%[7]sContent-Length: 0\n\n",
			uri, from, number, seq, number, at.ip, proof)
		if _, err := conn.Write([]byte(strings.ReplaceAll(request, "\n", "\r\n"))); err != nil {
			t.Fatal(err)
		}
		if err := conn.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
			t.Fatal(err)
		}
		answer := make([]byte, 4096)
		n, err := conn.Read(answer)
		if err != nil {
			t.Fatalf("no answer to the REGISTER: %v", err)
		}
		answer = answer[:n]
		status, rest, _ := bytes.Cut(answer, []byte("\r\n"))
		if bytes.HasPrefix(status, []byte("SIP/2.0 200")) {
			return
		}
		headers, err := textproto.NewReader(bufio.NewReader(bytes.NewReader(rest))).ReadMIMEHeader()
		if err != nil {
			t.Fatalf("%s: %v", answer, err)
		}
		value, err := auth.Answer(headers.Values("Www-Authenticate"), auth.Credentials{User: number, Password: password}, "REGISTER", uri, 1)
		if err != nil {
			t.Fatalf("%s: %v", status, err)
		}
		refused = answer
		proof = "Authorization: " + value + "\n"
	}
	t.Fatalf("the phone may not register:\n%s", refused)
}
