package access

import (
	"tandem/fsm/core"
	"tandem/fsm/schema"
)

// describeCalling adds the setting that permits creating the credentials of phones. Users and tokens have this setting in
// addition to their role.
func describeCalling(d *schema.Description, may *bool) {
	schema.Add(d, 200, "may_call", may, schema.Bool,
		"Allow using the console's phone, and creating short-lived credentials for phones. The calls are charged to the phone's account. No role includes this permission").
		Label("May make calls")
}

// NeedsLevel implements [core.Levelled].
func (u *User) NeedsLevel() core.Gate { return callingLevel(u.MayCall) }

// NeedsLevel implements [core.Levelled].
func (t *Token) NeedsLevel() core.Gate {
	return callingLevel(t.MayCall || t.Role == RolePortal || t.Account != "")
}

func callingLevel(may bool) core.Gate {
	if may {
		return core.LevelWebRTC
	}
	return 0
}
