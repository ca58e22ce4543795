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
	return c.receive(ctx, request{method: http.MethodGet, path: path, accept: accept}, func(res *http.Response) error {
		_, err := io.Copy(w, res.Body)
		return err
	})
}

// receive passes the response of the first node that responds to read. It does not retry after that.
func (c *conn) receive(ctx context.Context, r request, read func(*http.Response) error) error {
	var last error
	for _, base := range c.bases {
		res, err := c.do(ctx, base, r)
		if err != nil {
			last = err
			continue
		}
		if res.StatusCode >= http.StatusBadRequest {
			body, err := io.ReadAll(res.Body)
			return errors.Join(problemOf(res, body, 0), err, res.Body.Close())
		}
		if err = read(res); errors.Is(err, io.ErrUnexpectedEOF) {
			err = fmt.Errorf("the node aborted the download; see its alarms or its log: %w", err)
		}
		return errors.Join(err, res.Body.Close())
	}
	return &UnreachableError{Addrs: c.bases, Err: last}
}
