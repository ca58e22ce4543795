package client

import "fmt"

// MappingGateway is an inbound trunk: a gateway from which a customer sends calls.
type MappingGateway struct {
	ID string `json:"id" doc:"ID of the mapping gateway"`
	MappingSettings
	Live        uint32 `json:"live" doc:"Number of live calls"`
	CallsTotal  uint64 `json:"calls_total" doc:"Total number of calls so far"`
	Idle        bool   `json:"idle,omitempty" doc:"True if the gateway has had no call for MAPPING_GATEWAY_IDLE_TIMEOUT"`
	HasPassword bool   `json:"has_password,omitempty" doc:"True if a password is stored. The password itself is never returned"`

	Binding *GatewayBinding `json:"binding,omitempty" doc:"Registration of the gateway with this switch, if the gateway has a dynamic address"`

	TurnedOff []TurnedOff `json:"turned_off,omitempty" nullable:"false" doc:"The settings that have no effect, because a parameter or another setting turns them off"`
}

// RoutingGateway is an outbound trunk: a gateway through which calls are sent to a carrier.
type RoutingGateway struct {
	ID string `json:"id" doc:"ID of the routing gateway"`
	RoutingSettings
	Live       uint32 `json:"live" doc:"Number of live calls"`
	CallsTotal uint64 `json:"calls_total" doc:"Total number of calls so far"`
	OutUntil   Time   `json:"out_until,omitzero" doc:"The gateway gets no calls until this time, because it sent Retry-After"`
	OutReason  string `json:"out_reason,omitempty" doc:"Why the gateway is out of service"`

	HasPassword  bool            `json:"has_password,omitempty" doc:"True if a password is stored. The password itself is never returned"`
	Registration *Registration   `json:"registration,omitempty" doc:"Status of our registration with the carrier"`
	Binding      *GatewayBinding `json:"binding,omitempty" doc:"Registration of the gateway with this switch, if the gateway has a dynamic address"`

	TurnedOff []TurnedOff `json:"turned_off,omitempty" nullable:"false" doc:"The settings that have no effect, because a parameter or another setting turns them off"`
}

// GatewayBinding is the registration of a gateway that has a dynamic address.
type GatewayBinding struct {
	Registered  bool   `json:"registered" doc:"True if the gateway is registered now"`
	Contact     string `json:"contact,omitempty" doc:"Address at which the gateway accepts calls"`
	Source      string `json:"source,omitempty" doc:"Source address of the latest registration"`
	ServiceAddr string `json:"service_address,omitempty" doc:"Service address that received the latest registration"`
	Product     string `json:"product,omitempty" doc:"Make and version, according to the gateway"`
	Since       Time   `json:"since,omitzero" doc:"When the gateway registered"`
	Expires     Time   `json:"expires,omitzero" doc:"When the registration expires"`
}

// String returns a short description of the registration.
func (b *GatewayBinding) String() string {
	switch {
	case b == nil:
		return ""
	case !b.Registered:
		return "no"
	}
	return "yes, at " + b.Contact
}

// Registration is the result of the switch's latest registration with a gateway.
type Registration struct {
	Status      uint16 `json:"status" doc:"SIP status of the last REGISTER: 200 if registered, or 0 if there is no response yet. For H.323, 403 is a rejection and 408 a timeout"`
	Reason      string `json:"reason,omitempty" doc:"Explanation of the status"`
	ServiceAddr string `json:"service_address,omitempty" doc:"Service address that registers"`
	Server      string `json:"server,omitempty" doc:"The carrier's SIP server that has the registration and gets the calls"`
	Node        string `json:"node,omitempty" doc:"Node that serves the service address"`
	Since       Time   `json:"since,omitzero" doc:"When the registration got this status"`
}

// String returns a short description of the registration status.
func (r *Registration) String() string {
	switch {
	case r == nil:
		return ""
	case r.Status == 0:
		return "not yet"
	case r.Status == 200 && r.Server != "":
		return "yes, by " + r.Node + " at " + r.Server
	case r.Status == 200:
		return "yes, by " + r.Node
	}
	return fmt.Sprintf("no: %d %s", r.Status, r.Reason)
}
