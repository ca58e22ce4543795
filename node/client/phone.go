package client

import (
	"context"

	"tandem/billing"
)

// Phone is a SIP endpoint that registers with the switch.
type Phone struct {
	Number string `json:"number"`
	PhoneSettings
	HasPassword bool             `json:"has_password" doc:"For the realm that is in force"`
	LiveIn      uint32           `json:"live_in" doc:"Calls to it at this moment"`
	LiveOut     uint32           `json:"live_out" doc:"Calls from it at this moment"`
	CallsTotal  uint64           `json:"calls_total" doc:"From it"`
	MonthSpent  billing.Amount   `json:"month_spent,omitzero" doc:"By its calls of this month, if it has monthly terms"`
	Contacts    []Contact        `json:"contacts,omitempty" nullable:"false" doc:"Where it has registered"`
	Blocked     []BlacklistEntry `json:"blocked,omitempty" nullable:"false" doc:"Addresses where it is not heard, since its password was wrong there"`
}

// Contact is a contact that a phone has registered.
type Contact struct {
	ID          string  `json:"id"`
	URI         string  `json:"uri"`
	ServiceAddr string  `json:"service_address" doc:"Service address that it registered at"`
	Via         string  `json:"via"`
	Source      string  `json:"source" doc:"Where its REGISTER came from"`
	Q           float64 `json:"q"`
	UserAgent   string  `json:"user_agent,omitempty"`
	Since       Time    `json:"since"`
	Expires     Time    `json:"expires"`
	Reachable   bool    `json:"reachable" doc:"A node can use its flow"`
}

// DropContacts removes the registered contacts of a phone, so that it has to register again.
func (c *Client) DropContacts(ctx context.Context, number string) (d Done, err error) {
	_, err = c.remove(ctx, path("phones", number, "contacts"), nil, &d)
	return d, err
}
