package view

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/client"
)

// SettingChanges lists the settings that a change affected, with their old and new values. withheld holds the numbers
// of the fields whose values were not recorded because they are secret or too long.
func SettingChanges(was, is schema.Fields, withheld []uint16) (out []client.FieldChange) {
	text := func(f *schema.Field) string {
		if !f.IsSet() {
			return ""
		}
		return f.String()
	}
	for i, f := range is {
		switch hidden := slices.Contains(withheld, f.Number); {
		case hidden && f.Secret:
			out = append(out, client.FieldChange{Field: f.Path(), After: "(changed, hidden)"})
		case hidden:
			out = append(out, client.FieldChange{Field: f.Path(), After: "(changed, too long to keep)"})
		case f.IsSet() || was[i].IsSet():
			out = append(out, client.FieldChange{Field: f.Path(), Before: text(was[i]), After: text(f)})
		}
	}
	return out
}

// AuditAction returns the action of an audit entry for display: "create", "change", "remove", or else the command's
// name as lower-case words.
func AuditAction(a *access.Audited) string {
	name := a.Action.String()
	switch {
	case strings.HasPrefix(name, "Delete"), strings.HasPrefix(name, "Remove"):
		return "remove"
	case strings.HasPrefix(name, "Put") && len(a.Before) == 0 && len(a.After) > 0:
		return "create"
	case strings.HasPrefix(name, "Put"), strings.HasPrefix(name, "Set") && a.About.Kind == core.SubjectParameter:
		return "change"
	}
	var words strings.Builder
	for i, r := range name {
		if i > 0 && r >= 'A' && r <= 'Z' && name[i-1] >= 'a' {
			words.WriteByte(' ')
		}
		words.WriteString(strings.ToLower(string(r)))
	}
	return words.String()
}

// CommandFields adds the non-zero fields of a command to out as text, keyed by lower-case field name. It omits call IDs
// and byte slices.
func CommandFields(out map[string]string, command reflect.Value) {
	for i := range command.NumField() {
		v, name := command.Field(i), strings.ToLower(command.Type().Field(i).Name)
		switch x := v.Interface().(type) {
		case time.Duration:
			if x != 0 {
				out[name] = x.String()
			}
			continue
		case calls.Dial: // a callback has two Dials, so their keys need a prefix
			dial := map[string]string{}
			CommandFields(dial, v)
			for field, value := range dial {
				out[name+"."+field] = value
			}
			continue
		case core.CallID, []byte:
			continue
		}
		if v.Kind() == reflect.Struct {
			CommandFields(out, v)
		} else if !v.IsZero() {
			out[name] = fmt.Sprint(v.Interface())
		}
	}
}

// AuditHash returns the hash of an audit entry in hexadecimal.
func AuditHash(a *access.Audited) string { return fmt.Sprintf("%x", a.Hash()) }

// Token converts an API token to its API representation, without the secret.
func Token(t *access.Token) client.Token {
	out := client.Token{ID: t.ID, Name: t.Name, Role: t.Role, Agent: t.Agent, Expires: Time(t.Expires), Created: Time(t.Created), Scopes: t.Scopes}
	for _, network := range t.Networks {
		out.Networks = append(out.Networks, network.String())
	}
	return out
}

// UserStatus adds a user's sign-in status to out: whether a password and TOTP are set, the last sign-in, and the
// sources that are locked out.
func UserStatus(st *fsm.State, u *access.User, out *client.User) {
	out.HasPassword, out.HasTOTP, out.LastSignIn = u.Password != "", u.TOTP != "", Time(u.LastSignIn)
	for _, f := range u.Failures {
		if f.Until > st.At() && f.Count >= st.Params().LoginTries {
			out.LockedOut = append(out.LockedOut, f.Source)
		}
	}
}
