package client

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
)

// ExportType is the content type of an export.
const ExportType = "application/zip"

// ExportRequest asks for an export of all data.
type ExportRequest struct {
	Passphrase string `json:"passphrase" minLength:"12" maxLength:"1024" doc:"Encrypts the passwords and keys in the export. The import needs the same passphrase"`
}

// Export downloads all data of the cluster as a ZIP file, and writes it to w. After an error, w holds an incomplete file.
func (c *Client) Export(ctx context.Context, w io.Writer, passphrase string) error {
	body, err := json.Marshal(ExportRequest{passphrase})
	if err != nil {
		return err
	}
	return c.receive(ctx, request{method: http.MethodPost, path: "/cluster-export", kind: "application/json", body: body, accept: ExportType}, func(res *http.Response) error {
		_, err := io.Copy(w, res.Body)
		return err
	})
}
