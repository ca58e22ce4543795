// Package homer converts RTCP reports to the JSON that the capture server HOMER expects in HEP packets of type 5.
//
// It keeps no state and sends nothing. It leaves out all other RTCP packets, and so the names of users in SDES.
package homer

import (
	"encoding/json"

	"github.com/pion/rtcp"
)

type report struct {
	Sender sender          `json:"sender_information"`
	SSRC   uint32          `json:"ssrc"`
	Type   rtcp.PacketType `json:"type"`
	Count  int             `json:"report_count"`
	Blocks []block         `json:"report_blocks"`
}

type sender struct {
	Seconds  uint32 `json:"ntp_timestamp_sec"`
	Fraction uint32 `json:"ntp_timestamp_usec"` // despite its name, the lower half of the NTP timestamp
	RTPTime  uint32 `json:"rtp_timestamp"`
	Packets  uint32 `json:"packets"`
	Octets   uint32 `json:"octets"`
}

type block struct {
	SSRC         uint32 `json:"source_ssrc"`
	FractionLost uint8  `json:"fraction_lost"`
	Lost         int32  `json:"packets_lost"`
	Highest      uint32 `json:"highest_seq_no"`
	Jitter       uint32 `json:"ia_jitter"`
	LastReport   uint32 `json:"lsr"`
	Delay        uint32 `json:"dlsr"`
}

// Reports returns one JSON object for each sender or receiver report in a compound RTCP packet. It stops at the first
// part that is cut off.
func Reports(compound []byte) (objects [][]byte) {
	var h rtcp.Header
	for h.Unmarshal(compound) == nil && 4*(int(h.Length)+1) <= len(compound) {
		packet := compound[:4*(int(h.Length)+1)]
		compound = compound[len(packet):]
		var sr rtcp.SenderReport
		var rr rtcp.ReceiverReport
		switch {
		case h.Type == rtcp.TypeSenderReport && sr.Unmarshal(packet) == nil:
			sent := sender{uint32(sr.NTPTime >> 32), uint32(sr.NTPTime), sr.RTPTime, sr.PacketCount, sr.OctetCount}
			objects = append(objects, encode(report{Sender: sent, SSRC: sr.SSRC, Type: h.Type}, sr.Reports))
		case h.Type == rtcp.TypeReceiverReport && rr.Unmarshal(packet) == nil:
			objects = append(objects, encode(report{SSRC: rr.SSRC, Type: h.Type}, rr.Reports))
		}
	}
	return objects
}

func encode(r report, blocks []rtcp.ReceptionReport) []byte {
	r.Count, r.Blocks = len(blocks), make([]block, len(blocks))
	for i, b := range blocks {
		lost := int32(b.TotalLost) << 8 >> 8 // a signed number of 24 bits (RFC 3550 section 6.4.1)
		r.Blocks[i] = block{b.SSRC, b.FractionLost, lost, b.LastSequenceNumber, b.Jitter, b.LastSenderReport, b.Delay}
	}
	object, _ := json.Marshal(r) // cannot fail for numbers
	return object
}
