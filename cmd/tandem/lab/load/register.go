package load

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/emiago/sipgo"
	"github.com/emiago/sipgo/sip"
)

// Registration holds the parameters of a phone's REGISTER request.
type Registration struct {
	Registrar netip.AddrPort
	Number    string // also the user name for authentication
	Password  string
	For       time.Duration // lifetime; 0 removes the registration
}

// maxRegisters is the maximum number of REGISTER requests for one registration. It allows for two challenges, because a
// registrar challenges again if its nonce has expired.
const maxRegisters = 3

// Register registers the test carrier as a phone, or removes the registration. It returns nil when the registrar has
// answered 200. The CSeq keeps increasing from one invocation of Register to the next.
func (c *Carrier) Register(ctx context.Context, r Registration) error {
	if !c.enter() {
		return fmt.Errorf("load: registrar %s: %w", r.Registrar, net.ErrClosed)
	}
	defer c.busy.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.spawn(func() {
		select {
		case <-c.closed:
			cancel()
		case <-ctx.Done():
		}
	})

	domain, seq := withoutPort(r.Registrar), c.requests.Add(maxRegisters)-maxRegisters+1
	req := c.begin(sip.REGISTER, uri("", domain), uri(r.Number, domain), r.Number+"@"+c.addr.String(), seq)
	req.AppendHeader(&sip.ToHeader{Address: uri(r.Number, domain)})
	req.AppendHeader(&sip.ContactHeader{Address: uri(r.Number, c.addr)})
	req.AppendHeader(sip.NewHeader("Expires", fmt.Sprint(int(r.For.Seconds()))))
	req.SetDestination(r.Registrar.String())
	res, err := c.dialogs.Client.Do(ctx, req)
	for sent := 1; err == nil && res.StatusCode == sip.StatusUnauthorized && sent < maxRegisters; sent++ {
		req = req.Clone()
		res, err = c.dialogs.Client.DoDigestAuth(ctx, req, res, sipgo.DigestAuth{Username: r.Number, Password: r.Password})
	}
	if err != nil {
		return fmt.Errorf("load: registrar %s: %w", r.Registrar, err)
	}
	if res.StatusCode != sip.StatusOK {
		return fmt.Errorf("load: registrar %s answered %d", r.Registrar, res.StatusCode)
	}
	return nil
}
