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
	"slices"
	"strconv"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/fsm/stir"
	"tandem/node/host/outbound"
	"tandem/node/host/retry"
)

// maxAnswer is the maximum size in bytes of the headers of a response, and also of its body.
const maxAnswer = 16 << 10

var (
	errAnswer     = errors.New("the response is neither a routing number nor JSON with rn, lrn, block or categories")
	errReported   = errors.New("the response reports an error")
	errCategories = errors.New("the categories in the response are neither a bit mask nor a list of up to 32 names")
)

// askHTTP performs a lookup with an HTTP GET request. It does not follow redirects, which would send the password to
// another server.
func (c *Client) askHTTP(ctx context.Context, q *directory.Question) (answer, error) {
	password, err := c.password(q)
	if err != nil {
		return answer{}, err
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
	res, err := outbound.Patient{Next: c.http, Plan: retry.ForCall(), MaxBody: maxAnswer}.RoundTrip(req)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return answer{}, errors.New("the server's certificate is not trusted")
	}
	if errors.Is(err, outbound.ErrTooLarge) {
		return answer{}, errAnswer
	} else if err != nil {
		return answer{}, errUnreachable
	}
	defer res.Body.Close()
	switch body, err := io.ReadAll(res.Body); {
	case res.StatusCode != http.StatusOK && res.StatusCode != http.StatusNoContent:
		return answer{}, fmt.Errorf("HTTP status %d", res.StatusCode)
	case err != nil:
		return answer{}, errAnswer
	default:
		return parseAnswer(strings.TrimSpace(string(body)), q.Rewrite)
	}
}

// parseAnswer parses a response body, which is either a routing number (possibly empty) or a JSON object. An object
// without any known field is an error, because it is probably an error message. The fields caller and callee are read
// only if the lookup may rewrite these numbers.
func parseAnswer(text string, rewrite directory.Rewriting) (a answer, _ error) {
	if strings.HasPrefix(text, "{") {
		var object struct {
			RN, LRN, Categories, Caller, Callee json.RawMessage
			Block                               *bool
			Error                               any
		}
		err := json.Unmarshal([]byte(text), &object)
		if rewrite&directory.RewriteCaller == 0 {
			object.Caller = nil
		}
		if rewrite&directory.RewriteCallee == 0 {
			object.Callee = nil
		}
		if err != nil || object.Block == nil && len(slices.Concat(object.RN, object.LRN, object.Categories, object.Caller, object.Callee)) == 0 {
			return a, errAnswer
		}
		if a.categories, err = parseCategories(object.Categories); err != nil {
			return answer{}, err
		}
		a.passing = !slices.Contains([]string{"<nil>", "", "false", "0"}, fmt.Sprint(object.Error))
		a.blocked = object.Block != nil && *object.Block
		text, a.caller, a.callee = scalar(cmp.Or(string(object.RN), string(object.LRN))), scalar(string(object.Caller)), scalar(string(object.Callee))
		if a.passing && !a.blocked && len(a.categories) == 0 && text+a.caller+a.callee == "" { // the empty fields prove nothing
			return answer{}, errReported
		}
	}
	a.routing = text
	for _, n := range [...]*string{&a.routing, &a.caller, &a.callee} {
		digits, err := number.ParseKeys(*n)
		if err != nil || number.Bare(digits) != digits {
			return answer{}, errAnswer
		}
		*n = digits
	}
	return a, nil
}

// scalar returns the text of a JSON string or number, or "" for null.
func scalar(value string) string { return strings.Trim(strings.TrimPrefix(value, "null"), `"`) }

// parseCategories parses a list of category names or a bit mask. Each bit of a mask is a category whose name is the
// bit's value, so the mask 5 has the categories 1 and 4.
func parseCategories(value json.RawMessage) (names []string, _ error) {
	var mask uint32
	if value == nil || json.Unmarshal(value, &mask) == nil {
		for ; mask != 0; mask &= mask - 1 {
			names = append(names, strconv.FormatUint(uint64(mask&-mask), 10))
		}
		return names, nil
	}
	if json.Unmarshal(value, &names) != nil || len(names) > stir.MaxCategories {
		return nil, errCategories
	}
	for i := range names {
		if names[i] = strings.ReplaceAll(names[i], " ", "-"); !core.IsName(names[i]) {
			return nil, errCategories
		}
	}
	return names, nil
}
