package main

import (
	"reflect"
	"strings"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/numtable"
	"tandem/fsm/schema"
	"tandem/fsm/sounds"
	"tandem/fsm/table"
)

// entities writes the records that have settings.
func (x *exporter) entities() {
	for kind, t := range x.tables() {
		if r, isEntity := reflect.New(t.MethodByName("Get").Type().Out(0).Elem()).Interface().(core.Record); isEntity {
			x.done[kind] = true
			x.entity(kind, fsm.EntityOf(r.Subject().Kind))
		}
	}
}

func (x *exporter) entity(kind table.Kind, e *core.Entity) {
	name := strings.ToLower(strings.ReplaceAll(core.Plural(e.Name()), " ", "_"))
	x.out.write(name+".jsonl", func(add func(object)) {
		x.each(kind, func(id, _ any) {
			r := x.state.Record(core.Subject{Kind: e.Kind, ID: id.(string)}) // a copy
			line := x.settings(r)
			line[e.Key] = id
			x.secrets(r, line)
			for _, f := range schema.Of(r) {
				f.Reset()
			}
			if state := x.stateOf(r); len(state) > 0 { // an area has a setting with this name
				line["state"] = state
			}
			add(line)
		})
	})
}

// stateOf converts the fields that the state machine maintains. The settings of the record must be zero.
func (x *exporter) stateOf(r core.Record) object {
	if t, isTable := r.(*lists.NumberTable); isTable { // the import computes the summaries
		t.Active.Summary, t.Previous.Summary = numtable.Summary{}, numtable.Summary{}
	}
	state := fields(r)
	drop(state, "ID", "Name", "Number", // the key
		"Live", "LiveIn", "LiveOut", "SecondWindow", "SecondCalls", "SecondSources", "Binding", "Registration",
		"ASRBreaker", "ACDBreaker", "Stall", "NextProbe", "Sessions", "Reset", "Review", "Staged",
		"WaivedSince", "Waived") // Waived has counted calls, and is now money
	if a, isAccount := r.(*ledger.Account); isAccount {
		x.callCredit(a, state)
		drop(state, "ProviderLock", "ProviderBlocks")
		if layer := (object{"BlockCallee": a.ProviderBlocks}); a.ProviderLock || len(a.ProviderBlocks) > 0 {
			if a.ProviderLock {
				layer["Limits"] = []object{{"Setting": "locked", "Value": 1}}
			}
			state["Layers"] = []object{layer}
		}
	}
	return state
}

// secrets adds the secret settings of a record to its line. It replaces the other secrets in the record.
func (x *exporter) secrets(record core.Record, line object) {
	reseal := func(owner string, secrets ...*string) {
		for _, s := range secrets {
			if *s != "" {
				*s = x.secret(owner, *s)
			}
		}
	}
	var special any
	switch r := record.(type) {
	case *directory.Phone:
		var digests []object
		for _, k := range r.Secrets {
			digests = append(digests, object{"Algorithm": k.Algorithm, "Realm": k.Realm, "HA1": x.digest("phone "+r.Number, string(k.HA1))})
		}
		special = digests
	case *directory.MappingGateway:
		if d := &r.Access.Digests; d.MD5 != "" || d.SHA256 != "" {
			d.MD5, d.SHA256 = x.digest("customer "+r.ID, d.MD5), x.digest("customer "+r.ID, d.SHA256)
		}
		reseal("customer "+r.ID, &r.Access.Password)
	case *directory.RoutingGateway:
		reseal(r.ID, &r.Login.Password)
	case *access.User:
		if reseal("user "+r.ID, &r.TOTP); r.Password != "" {
			r.Password = x.out.encrypt(r.Password)
		}
	case *access.Token:
		special = x.out.encrypt(string(r.Hash[:]))
	case *sounds.Sound:
		special = object{"base64": []byte(r.Audio)}
	case core.SecretRecord:
		owner, secrets := core.SecretsOf(r)
		reseal(owner, secrets...)
	}
	for _, f := range schema.Of(record).Where(func(f *schema.Field) bool { return f.Secret && f.IsSet() }) {
		if line[f.Name] = special; special == nil {
			line[f.Name] = value(reflect.ValueOf(f.Value()))
		}
	}
}

// secret encrypts a secret of the vault with the passphrase. A secret that the cluster itself could not decrypt stays
// unusable. It is not left out, because that could turn a check off.
func (x *exporter) secret(owner, sealed string) string {
	plain, err := x.vault.Open(owner, sealed)
	if err != nil {
		plain = "\x00unreadable"
		x.note("The cluster's keys cannot decrypt a secret of %q. Set it again after the import.", owner)
	}
	return x.out.encrypt(plain)
}

// digest is like secret, for an HA1 digest. Early builds have stored digests without encryption.
func (x *exporter) digest(owner, stored string) string {
	if len(stored) == 16 || len(stored) == 32 {
		return x.out.encrypt(stored)
	}
	return x.secret(owner, stored)
}
