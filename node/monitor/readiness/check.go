package readiness

import (
	"slices"

	"tandem/fsm"
	"tandem/fsm/core"
)

// checks holds the readiness function of each type of object. A test fails if a type has none.
var checks = [core.SubjectKinds]func(*check, core.Record){
	core.SubjectAccount:         typed((*check).account),
	core.SubjectMapping:         typed((*check).mappingGateway),
	core.SubjectRouting:         typed((*check).routingGateway),
	core.SubjectPhone:           typed((*check).phone),
	core.SubjectRateTable:       typed((*check).rateTable),
	core.SubjectPackage:         typed((*check).talkPackage),
	core.SubjectSubscription:    typed((*check).subscription),
	core.SubjectCardBatch:       typed((*check).cardBatch),
	core.SubjectLetterhead:      typed((*check).letterhead),
	core.SubjectFont:            typed((*check).font),
	core.SubjectPaymentProvider: typed((*check).paymentProvider),
	core.SubjectDID:             typed((*check).did),
	core.SubjectAccessNumber:    typed((*check).accessNumber),
	core.SubjectBoundNumber:     typed((*check).boundNumber),
	core.SubjectNumberList:      typed((*check).numberList),
	core.SubjectNumberGroup:     typed((*check).numberGroup),
	core.SubjectNumberTable:     typed((*check).numberTable),
	core.SubjectNetworkList:     typed((*check).networkList),
	core.SubjectLookup:          typed((*check).lookup),
	core.SubjectFraudRule:       typed((*check).fraudRule),
	core.SubjectSigningKey:      typed((*check).signingKey),
	core.SubjectReportSchedule:  typed((*check).reportSchedule),
	core.SubjectChannel:         typed((*check).channel),
	core.SubjectAlarmRule:       typed((*check).alarmRule),
	core.SubjectSink:            typed((*check).sink),
	core.SubjectCertificate:     typed((*check).certificate),
	core.SubjectUser:            typed((*check).user),
	core.SubjectToken:           typed((*check).token),

	core.SubjectHeaderRule:   helper(core.SubjectRouting, "header_rules", "Add it to the header rules of a gateway."),
	core.SubjectTimeRule:     helper(core.SubjectRouting, "time_rules", "Add it to the time rules of a gateway or phone."),
	core.SubjectGatewayGroup: helper(core.SubjectRouting, "group", "Choose it as the group of a routing gateway."),
	core.SubjectCalendar:     helper(core.SubjectRateTable, "calendar", "Choose it in a rate table or a rule."),
	core.SubjectDomain:       helper(core.SubjectPhone, "domain", "Choose it as the domain of a phone."),
	core.SubjectMenu:         helper(core.SubjectAccessNumber, "menu", "Choose it as the menu of an access number."),
	core.SubjectRole:         helper(core.SubjectUser, "custom_role", "Give it to a user."),

	core.SubjectArea:             selfContained,
	core.SubjectExchangeRate:     selfContained,
	core.SubjectTrustList:        selfContained,
	core.SubjectIdentityProvider: (*check).identityProvider,
	core.SubjectSound:            selfContained,
}

func typed[R core.Record](f func(*check, R)) func(*check, core.Record) {
	return func(c *check, r core.Record) { f(c, r.(R)) }
}

// helper returns the readiness function of a type whose objects only need to be used by another object.
func helper(user core.SubjectKind, setting, fix string) func(*check, core.Record) {
	return func(c *check, _ core.Record) { c.needsUser(user, setting, fix) }
}

// selfContained is the readiness function of the types whose objects work as soon as they have been saved.
func selfContained(*check, core.Record) {}

// check collects the gaps of one object.
type check struct {
	*fsm.State
	routes *routes
	sold   []string
	repair error
	about  core.Subject
	gaps   []core.Gap
}

func (c *check) add(gaps ...core.Gap) { c.gaps = append(c.gaps, gaps...) }

// block and warn add a gap that is closed by changing a setting of the object itself.
func (c *check) block(setting, problem, fix string) {
	c.add(core.Blocker(c.about, setting, problem, fix))
}
func (c *check) warn(setting, problem, fix string) {
	c.add(core.Caution(c.about, setting, problem, fix))
}

func (c *check) needsUser(user core.SubjectKind, setting, fix string) {
	if len(c.Referrers(c.about)) == 0 {
		c.add(core.Caution(core.Subject{Kind: user}, setting, "Nothing uses it, so it has no effect.", fix))
	}
}

// usedBy reports whether a record of one of the given kinds refers to the object. If the object has too many users to
// search, usedBy assumes that there is such a record.
func (c *check) usedBy(kinds ...core.SubjectKind) bool {
	users := c.Referrers(c.about)
	for user := range users {
		if len(users) > maxUsers || slices.Contains(kinds, user.Kind) {
			return true
		}
	}
	return false
}

func (c *check) expired(setting string, at core.Time) {
	if at != 0 && at <= c.At() {
		c.block(setting, "It has expired.", "Extend it, or delete it.")
	}
}

// exists reports whether a record of one kind matches. If there are too many records to search, it assumes a match.
func exists[R core.Record](c *check, kind core.SubjectKind, match func(R) bool) bool {
	page := c.Records(fsm.EntityOf(kind), "", recordsPerView)
	return len(page) == recordsPerView || slices.ContainsFunc(page, func(r core.Record) bool { return match(r.(R)) })
}
