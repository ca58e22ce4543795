package view

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/dids"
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
		case hidden && !f.IsSet() && !was[i].IsSet():
			out = append(out, client.FieldChange{Field: f.Path(), After: "(changed, too long to store)"})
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

// CommandFields adds the non-zero fields of a command to out as text, keyed by lower-case field name. It omits call
// IDs, hashes and byte slices.
func CommandFields(out map[string]string, command reflect.Value) {
	for i := range command.NumField() {
		v, name := command.Field(i), strings.ToLower(command.Type().Field(i).Name)
		switch x := v.Interface().(type) {
		case time.Duration:
			if x != 0 {
				out[name] = x.String()
			}
			continue
		case []dids.DID:
			for i := range x {
				out[x[i].Number] = cmp.Or(settingsText(&x[i]), "no settings")
			}
			continue
		case calls.Dial, dids.Target: // a command can have two such fields, so their keys need a prefix
			dial := map[string]string{}
			CommandFields(dial, v)
			for field, value := range dial {
				out[name+"."+field] = value
			}
			continue
		case core.Prefix:
			if x != (core.Prefix{}) {
				out[name] = x.String()
			}
			continue
		case []core.Hash: // hashes of PINs
			out[name] = strconv.Itoa(len(x))
			continue
		case core.CallID, core.Hash, []byte:
			continue
		}
		if v.Kind() == reflect.Struct {
			CommandFields(out, v)
		} else if !v.IsZero() {
			out[name] = fmt.Sprint(v.Interface())
		}
	}
}

// settingsText returns the settings of a record that are set, in the form name=value.
func settingsText(r core.Record) string {
	var words []string
	for _, f := range schema.Of(r).Where((*schema.Field).IsSet) {
		words = append(words, f.Name+"="+f.String())
	}
	return strings.Join(words, " ")
}

// AuditHash returns the hash of an audit entry in hexadecimal.
func AuditHash(a *access.Audited) string { return fmt.Sprintf("%x", a.Hash()) }

// Token converts an API token to its API representation, without the secret.
func Token(t *access.Token) client.Token {
	out := client.Token{ID: t.ID, Name: t.Name, Role: t.Role, Reseller: t.Reseller, Expires: Time(t.Expires), Created: Time(t.Created), Scopes: t.Scopes}
	out.Account, out.MayListen, out.MayCall, out.HideNumbers = t.Account, t.MayListen, t.MayCall, t.HideNumbers
	for _, network := range t.Networks {
		out.Networks = append(out.Networks, network.String())
	}
	return out
}

// UserStatus adds a user's sign-in status to out: whether a password and TOTP are set, the last sign-in, and the
// sources that are locked out.
func UserStatus(st *fsm.State, u *access.User, out *client.User) {
	out.HasPassword, out.HasTOTP, out.LastSignIn = u.Password != "", u.TOTP != "", Time(u.LastSignIn)
	out.LockedOut = u.LockedOut(st.At(), st.Params().LoginTries)
}

// AuditedChange converts a change of the audit trail for the API and for sinks. It leaves Undoable and NoUndo unset.
func AuditedChange(a *access.Audited) client.AuditedChange {
	out := client.AuditedChange{
		Seq: a.Seq, At: Time(a.At), Index: a.Index, By: a.By.Name, Token: a.By.Token, From: a.By.From, Reason: a.By.Reason,
		Kind: a.About.Kind.String(), ID: a.About.ID, Action: AuditAction(a), Changes: []client.FieldChange{},
		Hash: AuditHash(a), Party: client.PartyStaff,
	}
	if a.By.Tenant() != "" {
		out.Party = client.PartyTenant
	}
	if a.IsErased() {
		out.Reason = "the personal data in this entry has been erased"
	}
	if before, after := fsm.AuditedRecords(a); before != nil && after != nil {
		core.HideURLs(before) // entries from feature level 1 hold whole URLs
		core.HideURLs(after)
		out.Changes = append(out.Changes, SettingChanges(schema.Of(before), schema.Of(after), a.Withheld)...)
	} else if attempt, ok := fsm.AuditedCommand(a).(*access.SignIn); ok {
		out.Changes = append(out.Changes, client.FieldChange{Field: "device", After: attempt.Session.UserAgent})
		if !attempt.Verified {
			out.Action = "locked out"
		}
	} else if command := fsm.AuditedCommand(a); command != nil {
		said := map[string]string{}
		CommandFields(said, reflect.ValueOf(command).Elem())
		for _, name := range slices.Sorted(maps.Keys(said)) {
			out.Changes = append(out.Changes, client.FieldChange{Field: name, After: said[name]})
		}
	}
	return out
}
