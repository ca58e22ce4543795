package openid

import (
	"fmt"
	"slices"
	"strings"

	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// Person is what an identity provider says about someone who has signed in.
type Person struct {
	Subject string // the provider's permanent ID for the person
	User    string // the value of the claim that gives the user name
	Name    string // the full name; empty if it is unknown or cannot be stored
	Groups  []string
	// Unproven is true if User is an email address that may belong to somebody else. Only Subject then identifies the person.
	Unproven bool
}

type claims map[string]any

// find returns the value of a claim, or nil. If no claim has the whole name, a dot in it selects a nested claim.
func (c claims) find(name string) any {
	outer, inner, _ := strings.Cut(name, ".")
	if nested, ok := c[outer].(map[string]any); ok && c[name] == nil {
		return claims(nested).find(inner)
	}
	return c[name]
}

func (c claims) text(name string) string {
	text, _ := c.find(name).(string)
	return text
}

// unprovenEmail reports whether Entra ID, which names its tenant in the claim tid, has sent an address that nobody has checked.
// An address counts if it is the person's sign-in name, or if the optional claim xms_edov confirms its domain.
func (c claims) unprovenEmail() bool {
	is := func(name string) bool { return strings.EqualFold(c.text(name), c.text("email")) }
	confirms := func(name string) bool { return slices.Contains([]string{"true", "1"}, fmt.Sprint(c[name])) }
	return c["tid"] != nil && !is("upn") && !is("preferred_username") && !confirms("xms_edov") && !confirms("email_verified")
}

func (c claims) person(userClaim, groupsClaim string) (Person, error) {
	for _, name := range []string{"sub", userClaim} {
		if text := c.text(name); text == "" || len(text) > core.MaxMemo {
			return Person{}, fmt.Errorf("the claim %q is missing or too long", name)
		}
	}
	// Some providers send this claim as a string, and providers that manage all addresses themselves omit it.
	if fmt.Sprint(c["email_verified"]) == "false" && (userClaim == "email" || groupsClaim == "email") || groupsClaim == "email" && c.unprovenEmail() {
		return Person{}, fmt.Errorf("the identity provider has not verified the email address %q", c.text("email"))
	}
	p := Person{Subject: c.text("sub"), User: c.text(userClaim), Unproven: userClaim == "email" && c.unprovenEmail()}
	if name := c.text("name"); len(name) <= core.MaxName && schema.CheckText(name) == nil {
		p.Name = name
	}
	switch groups := c.find(groupsClaim).(type) {
	case string:
		p.Groups = []string{groups}
	case []any:
		for _, group := range groups {
			p.Groups = append(p.Groups, fmt.Sprint(group))
		}
	default:
		if elsewhere, _ := c["_claim_names"].(map[string]any); elsewhere[groupsClaim] != nil { // OpenID Connect Core, section 5.6.2
			return Person{}, fmt.Errorf("the identity provider has left out the claim %q, because the user is in too many groups", groupsClaim)
		}
		return Person{}, fmt.Errorf("the identity provider sent no groups in the claim %q", groupsClaim)
	}
	return p, nil
}
