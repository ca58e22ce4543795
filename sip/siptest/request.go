package siptest

import (
	"net/netip"
	"slices"

	"tandem/sip"
	"tandem/sip/auth"
)

// request sends a request, and repeats it once with credentials if it is challenged and the device has a password.
// It calls handle with the lock held for every other response. A timeout counts as a 408.
func (a *Agent) request(req *sip.Request, handle func(sent *sip.Request, res *sip.Response)) {
	_, err := a.Endpoint.Request(req, sip.Options{FirstResponse: a.device.Timeout}, func(res *sip.Response, err error) {
		a.mu.Lock()
		defer a.mu.Unlock()
		defer a.changed.Broadcast()
		if err != nil {
			res = &sip.Response{Status: 408}
		}
		if again := a.authorize(req, res); again != nil {
			a.request(again, handle)
		} else {
			handle(req, res)
		}
	})
	if !a.check(err) {
		handle(req, &sip.Response{Status: 503})
	}
}

// authorize returns the request that answers a challenge outside a dialog, or nil.
func (a *Agent) authorize(req *sip.Request, res *sip.Response) *sip.Request {
	header := map[int]string{401: "WWW-Authenticate", 407: "Proxy-Authenticate"}[res.Status]
	if header == "" || a.device.Password == "" || req.ToTag != "" {
		return nil
	}
	proof, err := a.proofs.Answer("", auth.Credentials{User: a.device.User, Password: a.device.Password},
		auth.Refusal{Status: res.Status, Challenges: res.Headers.All(header)}, string(req.Method), req.URI)
	if err != nil || req.Headers.Get(proof.Name) != "" {
		return nil
	}
	again := *req
	again.CSeq, again.Branch = req.CSeq+1, ""
	again.Headers = append(slices.Clone(req.Headers), sip.Header{Name: proof.Name, Value: proof.Value})
	return &again
}

// requestResult sends a request whose final status becomes Status.Result.
func (a *Agent) requestResult(req *sip.Request) {
	a.status.Result = 0
	a.request(req, func(_ *sip.Request, res *sip.Response) {
		if res.Status >= 200 {
			a.status.Result = res.Status
		}
	})
}

// Wait waits until Status.Result is set, and returns it.
func (a *Agent) Wait() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	for a.status.Result == 0 {
		a.changed.Wait()
	}
	return a.status.Result
}

// Do sends any request except INVITE and ACK, and waits for its final status. A timeout counts as a 408.
func (a *Agent) Do(req *sip.Request) int {
	a.mu.Lock()
	a.requestResult(req)
	a.mu.Unlock()
	return a.Wait()
}

// Register registers the device's user, and waits for the final status.
func (a *Agent) Register(registrar sip.Peer) int {
	user := "<sip:" + a.device.User + "@tandem>"
	req := &sip.Request{
		Method: sip.REGISTER, URI: "sip:" + registrar.Addr.String(), Dest: registrar, MaxForwards: 70,
		From: user + ";tag=a", FromTag: "a", To: user, CallID: a.Endpoint.NewIdentifier(), CSeq: 1,
	}
	req.Headers.Add("Contact", "<"+a.Endpoint.Contact(a.device.User, registrar.Transport)+">")
	return a.Do(req)
}

// Connect is like Call, but waits for the final status.
func (a *Agent) Connect(uri string, to netip.AddrPort) int {
	a.Call(uri, to)
	return a.Wait()
}

// Disconnect is like HangUp, but waits for the final status.
func (a *Agent) Disconnect() int {
	a.HangUp()
	return a.Wait()
}

// Dialog returns a copy of the call's dialog.
func (a *Agent) Dialog() sip.Dialog {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.dialog
}

// Received returns all received requests of a method, oldest first.
func (a *Agent) Received(m sip.Method) []*sip.Request {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(a.received), func(req *sip.Request) bool { return req.Method != m })
}
