package releasetest_test

import (
	"net/netip"
	"testing"

	"tandem/node/client"
	"tandem/sip/h323/pdu"
	"tandem/sip/siptest"
)

// fileCalls is the file in the folder of a release that describes its live calls.
const fileCalls = "calls.json"

// liveCalls describes the calls that the cluster had when it was killed, as their parties saw them.
type liveCalls struct {
	SIP  map[string][2]party // the caller and the callee, by the name of the call
	H323 h323Callee
	// Outboxed is the CDR that the release wrote for the call in the outbox, when its nodes were started again at once.
	Outboxed client.CDR
}

// party is one side of a SIP call.
type party struct {
	SIP, RTP                    netip.AddrPort
	CallID, LocalTag, RemoteTag string
	Stream                      siptest.Stream
}

// h323Callee is the called side of an H.323 call.
type h323Callee struct {
	Listens   netip.AddrPort
	Reference uint16
	CallID    pdu.GUID
}

func succeeds(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
