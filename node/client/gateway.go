package client

import "fmt"

// MappingGateway is an inbound trunk: a gateway from which a customer sends calls.
type MappingGateway struct {
	ID string `json:"id"`
	MappingSettings
	Live        uint32 `json:"live" doc:"Calls at this moment"`
	CallsTotal  uint64 `json:"calls_total"`
	Idle        bool   `json:"idle,omitempty" doc:"It has had no call for MAPPING_GATEWAY_IDLE_TIMEOUT"`
	HasPassword bool   `json:"has_password,omitempty"`
}

// RoutingGateway is an outbound trunk: a gateway through which calls are sent to a carrier.
type RoutingGateway struct {
	ID string `json:"id"`
	RoutingSettings
	Live       uint32 `json:"live" doc:"Calls at this moment"`
	CallsTotal uint64 `json:"calls_total"`
	OutUntil   Time   `json:"out_until,omitzero" doc:"Out of plans until then, as it asked"`
	OutReason  string `json:"out_reason,omitempty"`

	HasPassword  bool          `json:"has_password,omitempty"`
	Registration *Registration `json:"registration,omitempty" doc:"Of ours there"`
}

// Registration is the result of the switch's latest SIP registration with a gateway.
type Registration struct {
	Status      uint16 `json:"status" doc:"200: it stands; 0: nobody has answered yet"`
	Reason      string `json:"reason,omitempty"`
	ServiceAddr string `json:"service_address,omitempty" doc:"Service address that registers"`
	Node        string `json:"node,omitempty" doc:"Its owner"`
	Since       Time   `json:"since,omitzero"`
}

// String returns a short description of the registration status.
func (r *Registration) String() string {
	switch {
	case r == nil:
		return ""
	case r.Status == 0:
		return "not yet"
	case r.Status == 200:
		return "yes, by " + r.Node
	}
	return fmt.Sprintf("no: %d %s", r.Status, r.Reason)
}
