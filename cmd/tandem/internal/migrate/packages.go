package migrate

import (
	"fmt"
	"strconv"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/node/client/vos"
)

// packageID returns the ID of the package in a row of e_suite. VOS3000 identifies packages by number, not by name.
func packageID(suite value) string { return "suite-" + suite.text }

func (p *Plan) addPackages() {
	gifts, timed := p.source.by("e_gifttime", "suite_id"), p.source.by("e_feeratebytime", "suite_id")
	for _, r := range p.source["e_suite"] {
		id := r.get("id")
		o := p.add("package", packageID(id))
		p.packages[id.text] = o
		o.settings = map[string]any{"validity": int64(0), "time": int64(0), "increment": int64(0), "prefixes": []any{}, "hours": ""}
		o.settings["name"], o.settings["currency"] = o.shortName(r.get("name")), p.options.Currency
		o.set(r.get("rentfee"), "price", o.amount(r.get("rentfee")).String())
		o.set(r.get("giftmoney"), "gift", o.amount(r.get("giftmoney")).String())
		o.set(r.get("minconsumption"), "min_spend", o.amount(r.get("minconsumption")).String())
		o.setCode(r.get("renttype"), "period", vos.Codes[string]{0: "day", 1: "month", 2: "year", 3: "once"})
		switch length := r.get("rentperiod"); {
		case o.settings["period"] == "once" && len(gifts[id.text]) == 0:
			o.fail(r.get("renttype"), "a package that is bought once must include talk time")
		case o.settings["period"] == "once":
			o.set(length, "validity", o.integer(length))
		case length.text != "1":
			o.fail(length, "a period must be one day, one month or one year")
		}
		if len(timed[id.text]) > 0 {
			o.fail(value{column: "e_feeratebytime"}, "the rates of a package are not imported")
		}
		if rows := gifts[id.text]; len(rows) > 1 {
			o.fail(value{column: "e_gifttime"}, "a package can include only one allowance of talk time")
		} else if len(rows) == 1 {
			o.talkTime(rows[0])
		}
		o.rest(r)
	}
}

func (o *object) talkTime(r *row) {
	if r.get("gifttime").zero() {
		o.fail(r.get("gifttime"), "the talk time is zero")
	}
	o.set(r.get("gifttime"), "time", o.integer(r.get("gifttime")))
	o.set(r.get("billingtime"), "increment", o.integer(r.get("billingtime")))
	prefixes, err := vos.Prefixes(r.get("prefix").text)
	o.check(r.get("prefix"), err)
	o.set(r.get("prefix"), "prefixes", prefixes)
	switch from, to := o.integer(r.get("starttime")), o.integer(r.get("endtime")); {
	case from == 0 && to == core.SecondsPerDay: // all day
	case from < 0 || from >= to || to > core.SecondsPerDay || from%60 != 0 || to%60 != 0:
		o.fail(r.get("endtime"), "the hours must be whole minutes within one day")
	default:
		o.set(r.get("endtime"), "hours", fmt.Sprintf("mon-sun %02d:%02d-%02d:%02d", from/3600, from/60%60, to/3600, to/60%60))
	}
	o.rest(r)
}

// subscription translates a row of e_suiteorder. The result is not part of the plan, because a subscription would be
// charged even while its account is locked. [Move] creates it.
func (p *Plan) subscription(account string, r *row) *object {
	id := "order-" + r.get("id").text
	o := &object{subject: p.about("subscription", id), entity: fsm.EntityNamed("subscription"), id: vos.ID(id)}
	o.settings = map[string]any{"account": account, "package": vos.ID(packageID(r.get("suite_id")))}
	o.set(r.get("availabletime"), "start", o.date(r.get("availabletime")))
	o.set(r.get("expiretime"), "until", o.date(r.get("expiretime")))
	o.set(r.get("priority"), "priority", o.integer(r.get("priority")))
	o.setCode(r.get("failedprocessmode"), "unpaid", vos.Codes[string]{0: "wait", 1: "skip", 2: "cancel"})
	if v := r.get("rentpercent"); v.text != "" {
		o.set(v, "discount", strconv.FormatFloat(100-v.float(), 'f', 6, 64))
	}
	return o
}

// checkSubscription disables an account if a row of e_suiteorder or its package is not understood.
func (a *account) checkSubscription(r *row) {
	o, bought := a.plan.subscription(a.id, r), a.plan.packages[r.get("suite_id").text]
	if o.rest(r); o.disabled || bought == nil || bought.disabled || a.carrier {
		a.fail(r.get("suite_id"), "the subscription or its package is not understood")
	}
}
