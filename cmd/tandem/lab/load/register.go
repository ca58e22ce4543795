package load

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"tandem/sip"
	"tandem/sip/auth"
)

// Registration is what a phone asks of a registrar.
type Registration struct {
	Registrar netip.AddrPort
	Number    string // also the user that the password is for
	Password  string
	For       time.Duration // 0: not to be called there any more
}

// maxProofs bounds how often a registrar may ask for the password: nonces grow old.
const maxProofs = 3

// Register has the carrier called as a phone, or no longer. It returns nil when the
// registrar has said 200. Each attempt is newer to the registrar than the last one.
func (c *Carrier) Register(ctx context.Context, r Registration) error {
	proof := ""
	for range maxProofs {
		res, err := c.register(ctx, r, proof)
		switch {
		case err != nil:
			return err
		case res.Status == 200:
			return nil
		case res.Status != 401:
			return fmt.Errorf("load: registrar %s: %d", r.Registrar, res.Status)
		}
		proof, err = auth.Answer(res.Headers.All("WWW-Authenticate"), auth.Credentials{User: r.Number, Password: r.Password},
			string(sip.REGISTER), r.uri(), 1)
		if err != nil {
			return fmt.Errorf("load: registrar %s: %w", r.Registrar, err)
		}
	}
	return fmt.Errorf("load: registrar %s asks again and again", r.Registrar)
}

func (r *Registration) uri() string { return "sip:" + r.Registrar.Addr().String() }

// register sends one REGISTER and returns its final response.
func (c *Carrier) register(ctx context.Context, r Registration, proof string) (*sip.Response, error) {
	name, tag := fmt.Sprintf("<sip:%s@%s>", r.Number, r.Registrar.Addr()), c.endpoint.NewIdentifier()
	req := &sip.Request{
		Method: sip.REGISTER, URI: r.uri(), From: name + ";tag=" + tag, FromTag: tag, To: name,
		CallID: r.Number + "@" + c.addr.String(), CSeq: c.requests.Add(1), MaxForwards: 70, Dest: peer(r.Registrar),
	}
	req.Headers.Add("Contact", "<"+c.endpoint.Contact(r.Number, sip.UDP)+">")
	req.Headers.Add("Expires", fmt.Sprint(int(r.For.Seconds())))
	if proof != "" {
		req.Headers.Add("Authorization", proof)
	}
	type answer struct {
		res *sip.Response
		err error
	}
	answers := make(chan answer, 1) // the final one, which comes once
	_, err := c.endpoint.Request(req, sip.Options{}, func(res *sip.Response, err error) {
		if err != nil || res.Status >= 200 {
			answers <- answer{res, err}
		}
	})
	if err != nil {
		return nil, fmt.Errorf("load: %w", err)
	}
	select {
	case a := <-answers:
		return a.res, a.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
