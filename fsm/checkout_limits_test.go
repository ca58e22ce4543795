package fsm_test

import (
	"fmt"
	"strings"
	"testing"
)

// Failed payments count toward the provider's limit, which all customers share.
func TestUnpaidCheckoutLimit(t *testing.T) {
	p := newStory(t)
	p.setUp()
	p.run("provider card type=stripe")
	p.applyAll(100, "checkout acme 10")
	for n := range 100 {
		p.applyAll(1, fmt.Sprint("report card declined pi 10 checkout=", n+1))
	}
	if got := p.applyAll(1, "checkout acme 10"); !strings.Contains(got, "has started 100 payments") {
		t.Errorf("checkout after 100 failed payments: %q", got)
	}
}
