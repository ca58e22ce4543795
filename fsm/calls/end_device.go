package calls

import (
	"slices"

	"tandem/fsm/core"
)

// EndDeviceCalls implements [directory.Calls].
func (s *State) EndDeviceCalls(tx *core.Tx, phone string, device core.Addr, by core.NodeID) {
	var ids []core.CallID
	s.live.Each(func(id core.CallID, c *Call) {
		from := c.Ingress == phone && c.Source == device
		to := c.State == CallAnswered && c.gateway() == phone && c.candidate().Flow.Peer == device
		if (from || to) && !c.Emergency() {
			ids = append(ids, id)
		}
	})
	slices.SortFunc(ids, core.CallID.Compare)
	for _, id := range ids {
		s.EndCall(tx, &core.Command{Origin: core.Origin{Node: by}}, &EndCall{
			Call: id, Epoch: s.live.Get(id).Epoch, How: EndDecision, By: core.ByServer, Reason: core.EndOperator,
			Detail: "another device has replaced the phone's registration",
		})
	}
}
