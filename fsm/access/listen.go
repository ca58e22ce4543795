package access

import (
	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// Listen reports that a user or API token is about to listen to the audio of a call. Its only effect is an entry in the
// audit trail, which is committed before any audio is sent.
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

// describeListening adds the setting that permits listening to calls. Users and tokens have this setting in addition to
// their role.
func describeListening(d *schema.Description, may *bool) {
	schema.Add(d, 170, "may_listen", may, schema.Bool,
		"Allow playing and downloading recordings, and listening to live calls. No role includes this permission. It has no effect for portal users and resellers").
		Label("May listen to calls")
}
