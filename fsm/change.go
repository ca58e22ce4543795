package fsm

import (
	"encoding/hex"
	"fmt"

	"tandem/cluster/wire"
)

// Author identifies the origin of a change in the audit trail.
type Author struct {
	Token  string // ID of the API token; empty if a node made the change by itself
	Name   string // name of the token or node
	From   string // IP address
	Reason string // the purpose, if one was given
	Agent  string // the agent whose branch the token is restricted to; empty: unrestricted
}

// Precondition is a condition that a record must meet for a change to be applied.
type Precondition uint8

// The preconditions.
const (
	Anyway    Precondition = iota
	IfNew                  // the record must not exist
	IfThere                // the record must exist
	IfCurrent              // the record must still have the revision that the author saw
)

// Change wraps an administrative command with its author and a precondition on the record that the author saw. Of two
// concurrent changes to one record, either both take effect or one is rejected as a conflict.
type Change struct {
	By       Author
	If       Precondition
	Revision uint64 // for IfCurrent
	// Do is the command, as [AppendBody] encodes it.
	Do []byte
	// Request is a digest of the original request. Do can vary with the time of the request, so Request is used to
	// recognize a retry with the same idempotency key. If Request is zero, Do is used instead.
	Request Hash
}

// authored applies the command in a Change if the author is allowed to make it and the precondition holds. A failed
// precondition returns Exists, NotFound or Outdated.
func (s *State) authored(cmd *Command, c *Change) Result {
	_, do, err := DecodeBody(c.Do)
	if err != nil {
		return refuse(Invalid, clip(err.Error()))
	}
	about := subjectOf(do)
	switch b := do.(type) { // commands that nodes send routinely and operators occasionally
	case *EndCall:
		about = b.Call.subject()
	case userCommand:
		about = b.user()
	case *DropBinding:
		about = Subject{SubjectPhone, b.Number}
	}
	if about == (Subject{}) {
		return refuse(Unsupported, fmt.Sprintf("%s is no change that an operator asks for", do.Kind()))
	}
	if r := s.checkAgent(c.By.Agent, do, about); r.Code != OK {
		return r
	}
	there := s.Record(about) != nil
	switch revision := s.Revision(about); {
	case c.If == IfNew && there:
		return refuse(Exists, fmt.Sprintf("%s is there already, with revision %d", about, revision))
	case (c.If == IfThere || c.If == IfCurrent) && !there && about.Kind != SubjectParameter:
		return refuse(NotFound, fmt.Sprintf("%s is not there", about))
	case c.If == IfCurrent && c.Revision != revision:
		return refuse(Outdated, fmt.Sprintf("%s has changed: it has revision %d, not %d", about, revision, c.Revision))
	}
	inner := *cmd
	inner.Body = do
	r := s.recording(&inner, c.By, about)
	if r.Code == OK && c.By.Agent != "" {
		s.countChange(c.By.Agent)
	}
	return r
}

func (id CallID) subject() Subject { return Subject{SubjectCall, hex.EncodeToString(id[:])} }

// Asked returns the administrative command that cmd carries, directly or inside a [Change]. It also returns the kind
// and name of the command's subject, and the ID of the token that requested it, or "" if that is unknown.
func (cmd *Command) Asked() (body Body, object, author string) {
	if cmd.Key != "" {
		author = tokenOf(cmd.Key)
	}
	body = cmd.Body
	if c, ok := body.(*Change); ok {
		author = c.By.Token
		if _, do, err := DecodeBody(c.Do); err == nil {
			body = do
		}
	}
	if rates, ok := body.(*ImportRates); ok {
		return body, "rate table " + rates.Table, author
	}
	if numbers, ok := body.(*ImportNumbers); ok {
		return body, "number table " + numbers.Table, author
	}
	about := subjectOf(body)
	return body, about.Kind.String() + " " + about.ID, author
}

func (a *Author) fields(c *wire.Codec) {
	name(c, &a.Token)
	name(c, &a.Name)
	name(c, &a.From)
	memo(c, &a.Reason)
	x := c.Extra()
	wire.Add(&x, 1, &a.Agent, name)
	x.End()
}

func (b *Change) fields(c *wire.Codec) {
	b.By.fields(c)
	wire.Enum(c, &b.If, IfCurrent)
	c.Uint(&b.Revision)
	c.Bytes(&b.Do, MaxCommand)
	c.Fixed(b.Request[:])
	c.Extra().End()
}
