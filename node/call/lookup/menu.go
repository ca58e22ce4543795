package lookup

import (
	"context"
	"io"
	"net/http"
	"strings"

	"tandem/fsm"
	"tandem/fsm/directory"
	"tandem/fsm/ivr"
	"tandem/fsm/menu"
	"tandem/node/host/outbound"
	"tandem/node/host/retry"
)

// Inform fetches the data that the current step of a voice menu needs from other servers, and adds it to input. The
// data is either the response of the step's HTTP service, or the lookup results for the number that the step dials.
// Inform never blocks, and may call done before it returns.
func (c *Client) Inform(input ivr.Continue, done func(*ivr.Continue)) {
	var e ivr.Queries
	now := c.now()
	c.state.View(func(s *fsm.State) { e = s.IVR.QueriesFor(&input, now) })
	if e.URL == "" {
		c.Ask(e.Questions, func(answers []directory.LookupAnswer) {
			input.Answers = answers
			done(&input)
		})
		return
	}
	select {
	case c.waiting <- struct{}{}:
		c.jobs <- func(ctx context.Context) {
			result := "failed"
			if input.Answer, input.Answered = c.askService(ctx, &e); input.Answered {
				result = "answered"
			}
			c.count(menuPrefix+e.Menu, result)
			<-c.waiting
			done(&input)
		}
	default:
		c.count(menuPrefix+e.Menu, "overloaded")
		done(&input)
	}
}

// menuPrefix is put before a voice menu's name in the request statistics, to tell the menu apart from a number lookup
// with the same name.
const menuPrefix = "menu:"

// askService sends the HTTP GET request of a voice menu's "ask" step. It follows no redirects. On failure it returns
// only false, because the error text would include the URL, which may contain secret digits such as a PIN.
func (c *Client) askService(ctx context.Context, e *ivr.Queries) (answer string, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, e.Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, e.URL, nil)
	if err != nil {
		return "", false
	}
	req.Header.Set("User-Agent", "tandem")
	res, err := outbound.Patient{Next: c.menus, Plan: retry.ForCall(), MaxBody: maxAnswer, Once: true}.RoundTrip(req)
	if err != nil {
		return "", false
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	answer = strings.TrimSpace(string(body))
	if err != nil || res.StatusCode/100 != 2 || !menu.ValidAnswer(answer) {
		return "", false
	}
	return answer, true
}

func (c *Client) count(lookup, result string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts[Outcome{lookup, result}]++
}
