package saved

import (
	"net/netip"
	"reflect"
	"testing"

	"tandem/media/sdp"
	"tandem/node/call/announce"
	"tandem/sip"
)

func TestLegRoundTrip(t *testing.T) {
	want := Leg{
		Dialog: sip.Dialog{CallID: "a", Resolved: netip.MustParseAddrPort("192.0.2.2:5060")}, Listener: netip.MustParseAddr("192.0.2.1"),
		Acked: true, Sent: []byte("v=0"), Interval: 1, MinSE: 2, Ours: true, Update: true, Device: "d", Security: sdp.Mandatory,
		Mark: SequenceMark{At: 3, Number: 4}, Warning: announce.Warning{At: 5, Left: 6}, Realm: "carrier.example", Reinvite: "pending", Carried: "c",
	}
	for field, value := range reflect.ValueOf(want).Fields() {
		if value.IsZero() {
			t.Errorf("the test does not set %s", field.Name)
		}
	}
	if got, err := ReadLeg(new(Encoder).Leg(want)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}
