package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"

	"tandem/billing"
)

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
type DIDImport struct {
	Rows   int    `json:"rows" doc:"Number of DIDs in the file"`
	New    int    `json:"new" doc:"How many of the rows were not in the inventory"`
	DryRun bool   `json:"dry_run,omitempty" doc:"True if the file was only checked and nothing was changed"`
	Index  uint64 `json:"index" doc:"Log index at which the import or the check was complete"`
}

// Inventory holds the operations on many DIDs at once.
type Inventory struct{ *conn }

// Inventory returns the operations on many DIDs at once.
func (c *Client) Inventory() Inventory { return Inventory{&c.conn} }

// Import adds the DIDs in a CSV file to the inventory, and changes those that exist. A dry run only checks the file.
func (c Inventory) Import(ctx context.Context, file []byte, dryRun bool) (out DIDImport, err error) {
	body, _, err := c.send(ctx, request{
		method: http.MethodPost, path: "/dids/import", query: url.Values{"dry_run": {strconv.FormatBool(dryRun)}},
		key: NewKey(), kind: "application/octet-stream", body: file,
	})
	if err == nil {
		err = json.Unmarshal(body, &out)
	}
	return out, err
}

// Export returns the whole inventory as CSV.
func (c Inventory) Export(ctx context.Context) ([]byte, error) {
	file, _, err := c.send(ctx, request{method: http.MethodGet, path: "/dids/export", accept: "text/csv"})
	return file, err
}
