package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// BackupType is the content type of a backup.
const BackupType = "application/vnd.tandem.backup"

// BackupStatus describes the continuous backup of a cluster.
type BackupStatus struct {
	Active     bool  `json:"active" doc:"True if a backup sink exists and is not paused"`
	Restorable Time  `json:"restorable,omitzero" doc:"The newest restorable moment"`
	Age        int64 `json:"age" doc:"Seconds since the newest restorable moment"`
}

// Backup downloads a backup of the cluster from the first node that responds and writes it to w. To check that the
// download is complete and intact, read it with backup.Read.
func (c *Client) Backup(ctx context.Context, w io.Writer) error {
	return c.download(ctx, "/backup", BackupType, w)
}

// download fetches a resource of any size and writes it to w. It uses the first node that responds.
func (c *Client) download(ctx context.Context, path, accept string, w io.Writer) error {
	var last error
	for _, base := range c.bases {
		res, err := c.do(ctx, base, request{method: http.MethodGet, path: path, accept: accept})
		if err != nil {
			last = err
			continue
		}
		if res.StatusCode >= http.StatusBadRequest {
			body, err := io.ReadAll(res.Body)
			return errors.Join(problemOf(res, body, 0), err, res.Body.Close())
		}
		if _, err = io.Copy(w, res.Body); errors.Is(err, io.ErrUnexpectedEOF) {
			err = fmt.Errorf("the node aborted the download; see its alarms or its log: %w", err)
		}
		return errors.Join(err, res.Body.Close())
	}
	return &UnreachableError{Addrs: c.bases, Err: last}
}
