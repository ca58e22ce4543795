package homer

import (
	"fmt"
	"testing"

	"github.com/pion/rtcp"
)

func TestReports(t *testing.T) {
	blocks := []rtcp.ReceptionReport{{SSRC: 7, FractionLost: 25, TotalLost: 1<<24 - 2, LastSequenceNumber: 9, Jitter: 80, LastSenderReport: 11, Delay: 12}}
	compound, err := rtcp.Marshal([]rtcp.Packet{
		&rtcp.SenderReport{SSRC: 1, NTPTime: 2<<32 | 3, RTPTime: 4, PacketCount: 5, OctetCount: 6, Reports: blocks},
		rtcp.NewCNAMESourceDescription(1, "alice@example.com"), &rtcp.ReceiverReport{SSRC: 8},
	})
	if err != nil {
		t.Fatal(err)
	}
	const want = `[{"sender_information":{"ntp_timestamp_sec":2,"ntp_timestamp_usec":3,"rtp_timestamp":4,"packets":5,"octets":6},` +
		`"ssrc":1,"type":200,"report_count":1,"report_blocks":[{"source_ssrc":7,"fraction_lost":25,"packets_lost":-2,` +
		`"highest_seq_no":9,"ia_jitter":80,"lsr":11,"dlsr":12}]} ` +
		`{"sender_information":{"ntp_timestamp_sec":0,"ntp_timestamp_usec":0,"rtp_timestamp":0,"packets":0,"octets":0},` +
		`"ssrc":8,"type":201,"report_count":0,"report_blocks":[]}]`
	if got := fmt.Sprintf("%s", Reports(compound)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	for size := range compound {
		if got := Reports(compound[:size]); len(got) > 1 {
			t.Errorf("the first %d bytes give %s", size, got)
		}
	}
}
