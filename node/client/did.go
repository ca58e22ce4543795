package client

import "tandem/billing"

// DID is a number or a range of numbers in the inventory.
type DID struct {
	Number string `json:"number" doc:"The number, or the first number of the range"`
	DIDSettings
	State      string `json:"state" enum:"free,reserved,assigned,resting,gone" doc:"Status in the inventory. A resting DID was released recently, and a DID that is gone is no longer ours"`
	Size       uint64 `json:"size" doc:"How many numbers the DID contains"`
	Live       int    `json:"live" doc:"Number of incoming calls in progress"`
	Since      Time   `json:"since,omitzero" doc:"When the DID was last assigned or released"`
	RestsUntil Time   `json:"rests_until,omitzero" doc:"When a resting DID becomes available to other customers"`
	Suspended  bool   `json:"suspended,omitempty" doc:"Calls are rejected, because the customer or its reseller cannot pay its arrears"`
	// Price is a pointer, because a price of zero differs from a missing price.
	Price *billing.Price `json:"price,omitempty" doc:"What the customer pays now for a minute of an incoming call. The price may depend on the caller"`

	Unreachable bool `json:"unreachable" doc:"True if the DID is assigned but cannot receive calls, so that its customer pays no fees"`
}

// DIDTarget says where the calls to a DID go. At most one field is set.
type DIDTarget struct {
	Gateway      string `json:"gateway,omitempty" maxLength:"64" doc:"A routing gateway of the customer"`
	Phone        string `json:"phone,omitempty" maxLength:"32" doc:"A phone of the customer"`
	AccessNumber string `json:"access_number,omitempty" maxLength:"32" doc:"An access number whose voice menu belongs to the customer"`
	Forward      string `json:"forward,omitempty" maxLength:"32" doc:"A forwarding number that the provider has already set for this DID"`
}

// DIDOrder is a customer's request to pick, route or release a DID.
type DIDOrder struct {
	Number   string    `json:"number" minLength:"1" maxLength:"32" doc:"Number of the DID"`
	Action   string    `json:"action" enum:"pick,route,release" doc:"pick rents the DID, route sets where its calls go, and release gives it back"`
	Target   DIDTarget `json:"target,omitzero" required:"false" doc:"For the action route"`
	Fallback DIDTarget `json:"fallback,omitzero" required:"false" doc:"For the action route"`
}

// DIDImport is the result of importing a file of DIDs.
type DIDImport ObjectImport
