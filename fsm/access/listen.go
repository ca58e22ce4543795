package access

import (
	"cmp"
	"fmt"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/schema"
)

// Listen reports that a user or API token is about to listen to the audio of a call. Its only effect is an entry in the
// audit trail, which is committed before any audio is sent. The answer of a call writes the same entry for each of its copies.
type Listen struct {
	Call core.CallID
	CDR  uint64 // number of the CDR whose recording is played; 0 for a live call
}

// Kind returns [core.KindListen].
func (*Listen) Kind() core.Kind { return core.KindListen }

// Fields implements [core.Encodable].
func (b *Listen) Fields(c *wire.Codec) {
	core.WireCallID(c, &b.Call)
	c.Uint(&b.CDR)
	c.Extra().End()
}

// CheckCopying returns Forbidden if a change decides where copies of calls go, and its author may not listen to calls. This
// covers the setting copy_to, and every setting of a gateway that receives copies. The argument put may be nil.
func (s *State) CheckCopying(by Author, about core.Subject, put *core.Update) core.Outcome {
	if put == nil || !s.env.Since(core.LevelStreams) {
		return core.Outcome{}
	}
	given, ok := put.Record.(core.CopiedRecord)
	if !ok {
		return core.Outcome{}
	}
	stored := s.env.FindRecord(about)
	old, _ := stored.(core.CopiedRecord)
	receiver := receivesCopies(stored) || receivesCopies(put.Record)
	if !receiver && given.CopiesTo() == "" && (old == nil || old.CopiesTo() == "") || !s.lacksListening(by) {
		return core.Outcome{}
	}
	for _, f := range schema.Of(put.Record).Where(put.Changes).Unlike(schema.Of(cmp.Or(s.env.Record(about), s.env.Blank(about)))) {
		if receiver || f.Name == "copy_to" {
			return core.Reject(core.Forbidden, fmt.Sprintf("this change of %s affects copies of calls, so your user or token needs the setting may_listen", about))
		}
	}
	return core.Outcome{}
}

func receivesCopies(r core.Record) bool {
	g, ok := r.(*directory.RoutingGateway)
	return ok && g.Stream.Copies
}

// lacksListening reports whether a change comes from a user or token without the permission to listen to calls.
func (s *State) lacksListening(by Author) bool {
	if id, user := strings.CutPrefix(by.Token, (&User{}).TokenID()); user {
		u := s.users.Get(id)
		return u == nil || !u.MayListen
	}
	t := s.tokens.Get(by.Token)
	return by.Token != "" && (t == nil || !t.MayListen)
}

// describeListening adds the setting that permits listening to calls. Users and tokens have this setting in addition to
// their role.
func describeListening(d *schema.Description, may *bool) {
	schema.Add(d, 170, "may_listen", may, schema.Bool,
		"Allow playing and downloading recordings, and listening to live calls. No role includes this permission. It has no effect for portal users and resellers").
		Label("May listen to calls")
}
