package client

// Instructions tells the staff of an account how to pay and how to connect. It contains no passwords.
type Instructions struct {
	Seller         string       `json:"seller,omitempty" doc:"Name of the company that the customer pays; absent for a carrier"`
	PaymentDetails string       `json:"payment_details,omitempty" doc:"How to pay the seller, from its letterhead"`
	Connections    []Connection `json:"connections" nullable:"false" doc:"The account's first 100 enabled mapping gateways"`
}

// Connection holds the settings of a mapping gateway that the sender of its calls must know.
type Connection struct {
	ID         string   `json:"id" doc:"ID of the mapping gateway"`
	Protocol   string   `json:"protocol" enum:"sip,h323" doc:"Signalling protocol"`
	Addrs      []string `json:"addrs,omitempty" nullable:"false" doc:"The addresses and networks from which calls are accepted"`
	Username   string   `json:"username,omitempty" doc:"The name with which the sender logs in"`
	TechPrefix string   `json:"tech_prefix,omitempty" doc:"The digits to dial before each number"`
}
