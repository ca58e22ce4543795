package client

import (
	"context"

	"tandem/billing"
)

// Phone is a SIP endpoint that registers with the switch.
type Phone struct {
	Number string `json:"number" doc:"Number of the phone, which is also its ID"`
	PhoneSettings
	HasPassword bool             `json:"has_password" doc:"True if the phone has a password for the current SIP realm"`
	Registered  bool             `json:"registered" doc:"True if at least one device is registered"`
	Device      string           `json:"device,omitempty" doc:"User-Agent of a registered device"`
	LiveIn      uint32           `json:"live_in" doc:"Number of live calls to the phone"`
	LiveOut     uint32           `json:"live_out" doc:"Number of live calls from the phone"`
	CallsTotal  uint64           `json:"calls_total" doc:"Total number of calls from the phone"`
	MonthSpent  billing.Amount   `json:"month_spent,omitzero" doc:"Amount spent on calls this month, if the phone has a monthly fee, minimum or limit"`
	Contacts    []Contact        `json:"contacts,omitempty" nullable:"false" doc:"Registered contacts of the phone"`
	Blocked     []BlacklistEntry `json:"blocked,omitempty" nullable:"false" doc:"IP addresses from which the phone is blocked after too many wrong passwords"`

	TurnedOff []TurnedOff `json:"turned_off,omitempty" nullable:"false" doc:"The settings that have no effect, because a parameter or another setting turns them off"`
}

// Contact is a contact that a phone has registered.
type Contact struct {
	ID          string  `json:"id" doc:"ID of the contact"`
	URI         string  `json:"uri" doc:"SIP URI from the Contact header"`
	ServiceAddr string  `json:"service_address" doc:"Service address at which the contact registered"`
	Via         string  `json:"via" doc:"Transport over which the device registered"`
	Source      string  `json:"source" doc:"Address that the REGISTER came from"`
	Q           float64 `json:"q" doc:"Preference of the contact, from 0 to 1 (RFC 3261, section 20.10)"`
	UserAgent   string  `json:"user_agent,omitempty" doc:"User-Agent header of the device"`
	Since       Time    `json:"since" doc:"When the device registered"`
	Expires     Time    `json:"expires" doc:"When the registration expires"`
	Reachable   bool    `json:"reachable" doc:"True if a node can currently send requests to this contact"`
}

// DropContacts removes the registered contacts of a phone, so that it has to register again.
func (c *Client) DropContacts(ctx context.Context, number string) (d Done, err error) {
	_, err = c.remove(ctx, path("phones", number, "contacts"), nil, &d)
	return d, err
}

// Domain is a SIP domain, which gives the phones of one tenant their own realm, user names and extensions.
type Domain struct {
	Name string `json:"name" doc:"Name of the SIP domain, such as pbx.example.com"`
	DomainSettings
}
