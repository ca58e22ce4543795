package calls

import "tandem/fsm/core"

// deviceLeg identifies the calls from (LegA) or to (LegB) one device of a phone.
type deviceLeg struct {
	phone  string // see [core.PhoneID]
	device core.Addr
	leg    Legs
}

func (c *Call) callingDevice() deviceLeg { return deviceLeg{c.MappingGateway, c.Source, LegA} }
func (c *Call) calledDevice() deviceLeg  { return deviceLeg{c.gateway(), c.candidate().Flow.Peer, LegB} }

// EndDeviceCalls implements [directory.Calls].
func (s *State) EndDeviceCalls(tx *core.Tx, phone string, device core.Addr, by core.NodeID) {
	for _, leg := range []Legs{LegA, LegB} {
		s.orderHangUp(tx, hangUp{Phone: phone, Device: device, Leg: leg, Node: by, End: EndCall{
			Reason: core.EndOperator, Detail: "another device has replaced the phone's registration",
		}})
	}
}
