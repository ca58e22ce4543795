// Package panel serves a part of the VOS3000 web interface (POST /external/server/NAME), so that existing customer
// panels keep working.
//
// It translates each request into requests to the API's handler, which it sends with a configured token and the panel's
// source address. The API therefore checks the rights, hides numbers, applies its limits and writes the audit trail. The
// package never reads the state, and stores nothing but counters.
//
//	handler := panel.New(panel.Config{API: api, Allow: networks, Token: readToken, ...})
package panel

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"tandem/chaos/contain"
	"tandem/node/api/web"
	"tandem/node/client"
)

const pathPrefix = "/external/server/"

// Limits of the listener.
const (
	maxRunning  = 32      // requests in progress; each holds one page of a list in memory
	pageSize    = 500     // items that are read from the API at a time
	maxBody     = 1 << 20 // bytes in a request
	maxNames    = 10_000  // items in a list parameter
	maxCDRDays  = 93
	maxDuration = 5 * time.Minute
)

// Config holds the listener's settings and dependencies. Only Currency is optional.
type Config struct {
	API   http.Handler
	Allow []netip.Prefix // the source addresses of the panels
	// Token returns the API token. It is called for each request, so that the token can be replaced.
	Token    func() (string, error)
	Zone     *time.Location // of the dates in requests
	Currency string         // of a new account that has no rate table
	// Admitted is called for each request from an allowed address, so that the server keeps its connection open.
	Admitted func(request context.Context)
	Logger   *slog.Logger
}

// Handler serves the requests of panels.
type Handler struct {
	cfg     Config
	running chan struct{} // holds a value for each request in progress

	mu     sync.Mutex // guards counts
	counts map[[2]string]uint64
}

// New returns a handler for cfg.
func New(cfg Config) *Handler {
	return &Handler{cfg: cfg, running: make(chan struct{}, maxRunning), counts: map[[2]string]uint64{}}
}

// exchange is one request of a panel, together with its response.
type exchange struct {
	cfg *Config
	api *client.Client
	in  *params
	out *response

	hidesNumbers bool             // the token sees only the first digits of numbers
	accounts     map[string]label // see [exchange.labelOf]
}

// operations holds the supported calls of the web interface.
var operations = map[string]func(*exchange, context.Context) error{
	"GetCustomer":          (*exchange).getCustomer,
	"GetAllCustomers":      (*exchange).getAllCustomers,
	"CreateCustomer":       (*exchange).createCustomer,
	"ModifyCustomer":       (*exchange).modifyCustomer,
	"Pay":                  (*exchange).pay,
	"GetPayHistory":        (*exchange).getPayHistory,
	"GetFeeRate":           (*exchange).getFeeRate,
	"GetGatewayMapping":    (*exchange).getGatewayMapping,
	"ModifyGatewayMapping": (*exchange).modifyGatewayMapping,
	"GetGatewayRouting":    (*exchange).getGatewayRouting,
	"ModifyGatewayRouting": (*exchange).modifyGatewayRouting,
	"GetCdr":               (*exchange).getCDR,
	"GetCurrentCall":       (*exchange).getCurrentCall,
}

// ServeHTTP answers one request. Errors also have the HTTP status 200, because panels show the text of an error only
// with that status. The exception is a panic, which gets the status 500 unless a part of the response has been written.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, pathPrefix)
	if operations[name] == nil {
		name = "other" // a sender must not be able to create labels of the metric
	}
	out := newResponse(w)
	err := h.admit(r)
	if err == nil {
		if p := contain.Catch(func() { err = h.run(name, out, r) }); p != nil {
			id := web.ReportWithID(p, h.cfg.Logger, r.Method, pathPrefix+name)
			err = crashed.errorf("the request failed because of a bug in Tandem (error %s): report this error ID, which is also in "+
				"the node's log; if the request was a change, check whether it was made", id)
		}
	}
	result := resultOf(err)
	if result == unconfirmed {
		h.cfg.Logger.Warn("a panel's change was not confirmed", "operation", name, "from", r.RemoteAddr, "err", err)
	}
	h.count(name, result)
	out.finish(err)
}

// admit rejects a request unless it comes from a panel. The source address is the only credential, and any web page can
// make a browser at that address send a POST. Browsers add Origin to each POST, so such requests are rejected even if
// the origin matches the host, as it does after DNS rebinding.
func (h *Handler) admit(r *http.Request) error {
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // no network contains an invalid address
	switch {
	case !slices.ContainsFunc(h.cfg.Allow, func(p netip.Prefix) bool { return p.Contains(from.Addr().Unmap()) }):
		return unlisted.errorf("requests from %s are not allowed: add the address to panel.allow", from.Addr())
	case r.Header["Origin"] != nil || r.Header["Sec-Fetch-Site"] != nil:
		return browser.errorf("requests from web browsers are not allowed: send the request from the panel's server")
	case r.Method != http.MethodPost:
		return unsupported.errorf("the method %.16q is not supported: use POST", r.Method)
	}
	h.cfg.Admitted(r.Context())
	return nil
}

// run performs the named operation.
func (h *Handler) run(name string, out *response, r *http.Request) error {
	operation := operations[name]
	if operation == nil {
		return unsupported.errorf("Tandem does not support %.64q: use its own API, or one of %s",
			r.URL.Path, strings.Join(slices.Sorted(maps.Keys(operations)), ", "))
	}
	select {
	case h.running <- struct{}{}:
		defer func() { <-h.running }()
	default:
		return busy.errorf("%d requests are already in progress: try again in a moment", maxRunning)
	}
	ctx, cancel := context.WithTimeout(r.Context(), maxDuration)
	defer cancel()
	in, err := readParams(r.Body)
	if err != nil {
		return err
	}
	token, err := h.cfg.Token()
	if err != nil {
		return forbidden.errorf("the API token cannot be read: %v; check panel.token_file", err)
	}
	api, err := client.New(client.Config{
		Addrs: []string{"http://localhost"}, Token: token, Reason: "VOS3000 panel: " + name,
		HTTP: &http.Client{Transport: transport{api: h.cfg.API, from: r.RemoteAddr}},
	})
	if err != nil {
		return err
	}
	x := &exchange{cfg: &h.cfg, api: api, in: in, out: out, accounts: map[string]label{}}
	if err := x.checkToken(ctx); err != nil {
		return err
	}
	return cmp.Or(operation(x, ctx), out.err)
}

// checkToken reads the token's rights, and rejects a reseller's token. The API hides notes and rules from resellers, so
// the listener could recognise neither a changed field nor an object that the import holds back.
func (x *exchange) checkToken(ctx context.Context) error {
	session, err := x.api.Object(ctx, "", "session")
	if resultOf(err) == forbidden {
		return forbidden.errorf("the API token must be valid, and its scopes must include get-session: %s", explain(err))
	}
	var who client.Identity
	if err := cmp.Or(err, json.Unmarshal(session.JSON, &who)); err != nil {
		return err
	}
	if who.Account != "" {
		return forbidden.errorf("the API token belongs to a reseller, which cannot see all settings: put a staff token in panel.token_file")
	}
	x.hidesNumbers = who.HideNumbers
	return nil
}

func (h *Handler) count(operation string, r result) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.counts[[2]string{operation, string(r)}]++
}

// Totals returns the number of requests by operation and result. A nil Handler has no requests.
func (h *Handler) Totals() map[[2]string]uint64 {
	if h == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.counts)
}
