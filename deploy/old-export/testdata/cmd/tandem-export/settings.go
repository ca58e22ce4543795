package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
)

// settings returns the settings of a record that are set and not secret, as the members of its line. It changes the record.
func (x *exporter) settings(r core.Record) object {
	renameValues(r)
	x.checkSettings(r)
	kind, blank := r.Subject().Kind, schema.Of(fsm.EntityOf(r.Subject().Kind).New(""))
	var shown, hidden, exact schema.Fields
	for _, f := range schema.Of(r).Where(func(f *schema.Field) bool { return f.IsSet() && !f.Secret }) {
		again := blank.Numbered(f.Number)
		switch err := (schema.Fields{again}).Load(plain(schema.Fields{f}.Patch())); {
		case hasSecretURL(f):
			hidden = append(hidden, f)
		case err == nil && !bytes.Equal(f.Bytes(), again.Bytes()): // for example, the JSON of a time zone lacks its offsets
			exact = append(exact, f)
		default:
			shown = append(shown, f)
		}
	}
	line := jsonOf(kind, shown)
	if len(hidden) > 0 {
		text, _ := json.Marshal(jsonOf(kind, hidden)) // plain has already marshalled these values
		line["encrypted_settings"] = x.out.encrypt(string(text))
	}
	if len(exact) > 0 {
		line["exact_settings"] = core.Encode(nil, encoded{kind, exact})
	}
	return line
}

// maxAdvance is the longest advance_time that later releases accept.
const maxAdvance = 24 * time.Hour

// checkSettings names the settings that do not work as before, and lowers a value that is now out of range.
func (x *exporter) checkSettings(record core.Record) {
	switch r := record.(type) {
	case *ledger.Account:
		if r.Advance > maxAdvance {
			x.note("The advance of account %q was %s. Its advance_time is 24h, which is now the maximum.", r.ID, r.Advance)
			r.Advance = maxAdvance
		}
	case *exports.Sink:
		if r.Type == exports.SinkPostgres || r.Type == exports.SinkClickHouse {
			x.note("Sink %q fails until it has a new table, because the columns have changed. Run: tandem cdr sink set %[1]s --table NAME", r.ID)
		}
	}
}

var urlWithSecret = regexp.MustCompile(`https?://[^/?@\s]*[/?@]\S`)

// hasSecretURL reports whether a setting holds a URL whose path, query or user name may be a secret.
func hasSecretURL(f *schema.Field) bool {
	return slices.Contains([]string{"url", "directory", "steps"}, f.Name) && urlWithSecret.MatchString(f.String())
}

// renameValues replaces the stored texts that have new names.
func renameValues(record core.Record) {
	switch r := record.(type) {
	case *access.User:
		r.Role = strings.Replace(r.Role, "agent", "reseller", 1)
	case *access.Token:
		r.Role, r.Scopes = strings.Replace(r.Role, "agent", "reseller", 1), slices.Clone(r.Scopes)
		for i, scope := range r.Scopes {
			r.Scopes[i] = strings.Replace(scope, "make-price-list", "make-rate-deck", 1)
		}
	case *alarms.AlarmRule:
		r.Metric = strings.NewReplacer("ingress-", "mapping-", "egress-", "routing-").Replace(r.Metric)
	case *exports.ReportSchedule:
		r.By = strings.NewReplacer("ingress", "mapping_gateway", "-country", "_country").Replace(r.By)
	case *rates.RateTable:
		deck, err := schema.Decode([]byte(r.Layout))
		if err != nil {
			return // the table has no import profile
		}
		rename(deck, "codes", "dash")
		for _, name := range []string{"columns", "origin_columns", "group_columns"} {
			columns, _ := deck[name].(object)
			rename(columns, "code", "prefix")
		}
		text, _ := json.Marshal(deck) // it was decoded from JSON
		r.Layout = string(text)
	}
}

// jsonOf returns settings with their present names and notations.
func jsonOf(kind core.SubjectKind, settings schema.Fields) object {
	out := plain(settings.Patch())
	rename(out, "agent", "reseller", "is_agent", "is_reseller", "agent_changes", "reseller_changes", "agent_networks", "reseller_networks",
		"agent_numbers", "reseller_numbers", "ingress", "mapping_gateway", "ingresses", "mapping_gateways")
	if f := settings.Named("advance"); f != nil { // this name now means an amount of money
		delete(out, "advance")
		out["advance_time"] = f.Value().(time.Duration).String()
	}
	if f := settings.Named("type"); f != nil && kind == core.SubjectAccount {
		out["type"] = strings.NewReplacer("client", "customer", "vendor", "carrier").Replace(f.String())
	}
	if kind == core.SubjectNumberGroup {
		quoteStars(out["numbers"])
	}
	rules, _ := out["rules"].(object)
	for name := range strings.FieldsSeq(prefixSettings) {
		quoteStars(out[name])
		quoteStars(rules[name])
	}
	return out
}

// encoded is the binary encoding of settings, with their present numbers.
type encoded struct {
	kind     core.SubjectKind
	settings schema.Fields
}

var rawSetting = schema.Secret(func(c *wire.Codec, v *[]byte) { c.Fixed(*v) }, func(*[]byte) bool { return true })

// Fields implements [core.Encodable].
func (e encoded) Fields(c *wire.Codec) {
	set, d := e.settings.Where((*schema.Field).IsSet), schema.Coder(c)
	slices.SortFunc(set, func(a, b *schema.Field) int {
		return cmp.Compare(renumber(e.kind, a.Number), renumber(e.kind, b.Number))
	})
	for _, f := range set {
		schema.Add(&d, renumber(e.kind, f.Number), f.Name, new(f.Bytes()), rawSetting, "")
	}
	d.End()
}

// renumber returns the present number of a setting. Only the lists of prefixes and the calling rights have moved.
func renumber(kind core.SubjectKind, number uint16) uint16 {
	switch {
	case kind == core.SubjectAccount && number >= 80 && number <= 84:
		return number - 2
	case kind == core.SubjectCardBatch && (number == 21 || number == 22):
		return number + 19
	}
	return number
}

// prefixSettings names the settings that hold prefixes.
const prefixSettings = "prefixes reseller_numbers block_callee allow_callee deny_callee allow_caller deny_caller allow_forwarder deny_forwarder deny_pairs"

var finalStars = regexp.MustCompile(`^[^*#]*\*+$`)

// quoteStars writes each * at the end of a number as \*. It has always been a dialled key, but is now rejected because it
// looks like a wildcard. The argument is a JSON value, which is changed in place unless it is a string.
func quoteStars(v any) any {
	switch v := v.(type) {
	case string:
		if finalStars.MatchString(v) {
			return strings.ReplaceAll(v, "*", `\*`)
		}
	case []any:
		for i := range v {
			v[i] = quoteStars(v[i])
		}
	case object:
		for key := range v {
			v[key] = quoteStars(v[key])
		}
	}
	return v
}

// plain returns a copy of the settings that consists only of objects, lists and scalars.
func plain(settings object) object {
	text, err := json.Marshal(settings)
	if err == nil {
		settings, err = schema.Decode(text)
	}
	if err != nil {
		panic("stored settings are not valid JSON: " + err.Error())
	}
	return settings
}
