package migrate

import (
	"tandem/fsm/number"
	"tandem/node/client"
	"tandem/node/client/vos"
)

func (p *Plan) addPhones() {
	settings := p.source.by("e_phonesetting", "phone_id")
	sources, _ := p.options.phoneSources() // validated by Check
	weak := map[*object]value{}
	for _, r := range p.source["e_phone"] {
		v := r.get("e164")
		o := p.add("phone", v.text)
		if number.Valid(o.id) != nil {
			o.omit(v, "the number of a phone must consist of digits")
		}
		o.whenDisabled = map[string]any{"lock_in": true, "lock_out": true}
		lock := code(o.subject, r.get("locktype"), vos.DeviceLocks())
		o.settings["lock_in"], o.settings["lock_out"] = lock.In, lock.Out
		o.identifiedBy(v, "user name "+o.name)
		switch password := r.get("password"); {
		case password.text == "" || client.UnresolvedSecret(password.text) != "" || client.WeakPassword(password.text, o.name) == "":
			o.password(password)
		case sources[o.name] != nil:
			weak[o] = password
		default:
			o.fail(password, weakPassword+", or name the phone's fixed address with --accept-weak-password")
		}
		s := o.device(r, settings)
		o.caller(r, s)
		o.phoneLimits(r)
		o.phoneSignalling(r, s)
		o.monthlyFees(r) // only checked here, because the fees start with the move
		o.rest(r)
		o.rest(s)
	}
	p.acceptWeakPasswords(weak, sources)
}

func (o *object) phoneLimits(r *row) {
	o.set(r.get("linecallin"), "max_in", o.limit(r.get("linecallin")))
	o.set(r.get("linecallout"), "max_out", o.limit(r.get("linecallout")))
	o.settings["monthly_max"] = "0"
	if v := r.get("monthlymoneymax"); !v.none() {
		if limit, err := vos.Amount(v.float()); err != nil || o.try("monthly_max", limit.String()) != nil {
			o.doubt(v, "the amount is out of range; if accepted, the phone has no monthly limit")
		}
	}
	for _, column := range []string{"feerategroup_id", "ivrservice_id"} {
		if v := r.get(column); !v.none() {
			o.doubt(v, "the private rates and voice services of a phone are not imported")
		}
	}
}

func (o *object) phoneSignalling(r, s *row) {
	for _, column := range []string{"protocol", "registertype"} {
		if v := s.get(column); v.text != "" && v.text != "1" {
			o.doubt(v, "a phone must register by SIP")
		}
	}
	o.setCode(s.get("rtpforwardtype"), "media", vos.MediaModes())
	o.dialPlan(s.get("rewriterulesoutcallee"), "rules.callee_plan", false)
	o.dialPlan(s.get("rewriterulesincallee"), "inbound_callee_plan", false)
	o.dialPlan(s.get("rewriterulesincaller"), "inbound_caller_plan", false)
	shown := r.get("displaynum")
	if shown.text != "" {
		shown.text = "*:" + shown.text
	}
	o.dialPlan(shown, "rules.caller_plan", false)
}

// monthlyFees returns the settings that charge a phone's account each month.
func (s *subject) monthlyFees(r *row) client.Patch {
	fees := client.Patch{}
	for _, names := range [][2]string{{"monthlyrentfee", "monthly_fee"}, {"monthlymoneymin", "monthly_min"}} {
		switch amount := s.amount(r.get(names[0])); {
		case amount < 0:
			s.fail(r.get(names[0]), "the amount is negative")
		case amount > 0:
			fees[names[1]] = amount.String()
		}
	}
	return fees
}
