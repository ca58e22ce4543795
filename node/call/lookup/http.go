package lookup

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"tandem/fsm/directory"
	"tandem/fsm/number"
)

// maxAnswer is the maximum size in bytes of the headers of a response, and also of its body.
const maxAnswer = 16 << 10

var errAnswer = errors.New("the response is neither a routing number nor JSON with rn, lrn or block")

// askHTTP performs a lookup with an HTTP GET request. It does not follow redirects, which would send the password to
// another server.
func (c *Client) askHTTP(ctx context.Context, q *directory.Question) (_ answer, err error) {
	password := ""
	if owner, sealed := q.Sealed(); *sealed != "" {
		if password, err = c.vault.Open(owner, *sealed); err != nil {
			return answer{}, errors.New("the lookup password cannot be decrypted: set it again")
		}
	}
	target := strings.NewReplacer("{callee}", q.Callee, "{caller}", q.Caller, "{password}", url.QueryEscape(password)).Replace(q.URL)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return answer{}, errors.New("the lookup URL is malformed")
	}
	req.Header.Set("User-Agent", "tandem")
	if password != "" && !strings.Contains(q.URL, "{password}") {
		req.Header.Set("Authorization", "Bearer "+password)
	}
	res, err := c.http.RoundTrip(req)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return answer{}, errors.New("the server's certificate is not trusted")
	}
	if err != nil {
		return answer{}, errUnreachable
	}
	defer res.Body.Close()
	switch body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer+1)); {
	case res.StatusCode != http.StatusOK && res.StatusCode != http.StatusNoContent:
		return answer{}, fmt.Errorf("HTTP status %d", res.StatusCode)
	case err != nil || len(body) > maxAnswer:
		return answer{}, errAnswer
	default:
		return parseAnswer(strings.TrimSpace(string(body)))
	}
}

// parseAnswer parses a response body, which is either a routing number (possibly empty) or a JSON object. An object
// without rn, lrn or block is an error, because it is probably an error message.
func parseAnswer(text string) (a answer, _ error) {
	if strings.HasPrefix(text, "{") {
		var object struct {
			RN, LRN json.RawMessage
			Block   *bool
		}
		if json.Unmarshal([]byte(text), &object) != nil || object.RN == nil && object.LRN == nil && object.Block == nil {
			return a, errAnswer
		}
		a.blocked = object.Block != nil && *object.Block
		text = strings.Trim(strings.TrimPrefix(cmp.Or(string(object.RN), string(object.LRN)), "null"), `"`)
	}
	if a.routing = strings.TrimPrefix(text, "+"); number.Valid(a.routing) != nil || number.Bare(a.routing) != a.routing {
		return answer{}, errAnswer
	}
	return a, nil
}
