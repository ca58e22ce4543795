package calls

import (
	"iter"
	"math/bits"
	"strings"
)

// Kinds is a set of kinds of call. Every call has exactly one of the kinds that say how it started. It may also have
// kinds that depend on its numbers, such as [KindEmergency].
type Kinds uint32

// The ways in which a call can start.
const (
	KindTrunk       Kinds = 1 << iota // a mapping gateway dials, over SIP or H.323
	KindPhone                         // a phone dials
	KindDID                           // a carrier delivers a call to a DID, and the DID's customer pays
	KindOnNetDID                      // the incoming call of a DID that one of our customers has dialled
	KindDelivery                      // a DID with a fallback passes its call to a phone or menu
	KindForward                       // a phone or DID forwards a call to another number
	KindVoicemail                     // a phone forwards a call to voicemail
	KindRedirect                      // a routing gateway names another number in a 302 response
	KindTransfer                      // a party or the API transfers a call
	KindReplace                       // an INVITE with Replaces takes the place of a leg (RFC 3891)
	KindMenu                          // a voice menu dials, and the menu's account pays
	KindCard                          // a caller dials after entering the PIN of a calling card
	KindBoundNumber                   // a caller dials after being recognised by its number
	KindCallback                      // the switch calls back a bound number
	KindOriginate                     // the API places a call
	KindTest                          // the API places a call through one routing gateway
	KindExternal                      // another switch has carried the call

	KindInbound    // a carrier delivers the call to one of our numbers
	KindEmergency  // the callee is an emergency number
	KindOnNet      // the callee is one of our DIDs, phones or access numbers
	KindFree       // the callee is a free access number, or a phone that another phone of its account calls
	KindSurcharged // the price is raised because of the caller's number

	// AllKinds is the set of all kinds.
	AllKinds = KindSurcharged<<1 - 1
)

const (
	fromDevice = KindTrunk | KindPhone | KindDID | KindReplace // the INVITE comes from outside the switch
	fromMenu   = KindMenu | KindCard | KindBoundNumber
	originated = fromMenu | KindTransfer | KindCallback | KindOriginate | KindTest // the call has no caller's leg
	hops       = KindOnNetDID | KindDelivery | KindForward | KindVoicemail         // the switch sends an INVITE to itself
	incoming   = KindDID | KindOnNetDID                                            // the callee pays

	// outsideKinds are the calls that an outside caller can cause without knowing a password or PIN.
	outsideKinds = incoming | KindInbound | KindForward | KindMenu | KindBoundNumber | KindCallback
)

// String returns the names of the kinds, separated by commas.
func (k Kinds) String() string {
	return names(k, "trunk", "phone", "DID", "on-net DID", "DID delivery", "forwarding", "voicemail", "redirect", "transfer", "replacement",
		"menu", "card", "bound number", "callback", "API call", "test call", "external CDR", "inbound", "emergency", "on-net", "free", "surcharged")
}

// Rules is a set of the rules by which calls are decided and priced.
type Rules uint32

// The rules. Each rule applies to every call, except as [Differences] says.
const (
	RuleDialPlan         Rules = 1 << iota // the dial plans and number tables of the calling device
	RuleEmergency                          // an emergency number makes the call an emergency call
	RuleLocks                              // the device, the payer and its resellers are not locked or expired
	RuleSource                             // the payer may call from the source address
	RuleIdentity                           // the caller number is valid and passes STIR/SHAKEN verification
	RuleLookups                            // external blacklists and number portability
	RuleBlacklist                          // the dynamic blacklist and the do-not-originate list
	RuleDevicePolicy                       // the number rules of the calling device
	RuleAccountPolicy                      // the call policy of the payer and of its card batch
	RuleResellerPolicy                     // the call policies of the payer's resellers
	RuleCalleePolicy                       // the lock and the caller rules of the called phone
	RuleCarrierPolicy                      // the lock of the carrier, and the limits, number rules and price checks of routing gateways
	RuleLockedRates                        // no rate table of a payer locks the destination
	RuleLimits                             // concurrent calls and calls per second
	RulePrice                              // the payer and its resellers are charged, with taxes
	RuleFunds                              // every payer has a rate and can pay for the first talk time
	RulePackages                           // package time pays before money does
	RuleFraud                              // fraud rules and their incidents
	RuleDestinationFraud                   // fraud rules that select calls by the called number
	RuleBlockPayer                         // a fraud incident that the call causes also blocks the calls that the payer dials
	RuleCountCaller                        // the dynamic blacklist counts the caller's attempts and calls
	RuleCountNoAnswer                      // the dynamic blacklist counts the callee's unanswered calls
	RuleCountInvalid                       // invalid calls count towards locking the payer

	// AllRules is the set of all rules.
	AllRules = RuleCountInvalid<<1 - 1
)

// String returns the names of the rules, separated by commas.
func (r Rules) String() string {
	return names(r, "dial plan", "emergency numbers", "locks", "source address", "caller identity", "lookups", "blacklist", "device policy",
		"account policy", "reseller policy", "callee policy", "carrier policy", "locked rates", "limits", "price", "funds", "packages",
		"fraud rules", "destination fraud rules", "blocking the payer", "caller count", "no-answer count", "invalid-call count")
}

// each yields each member of a set of kinds or rules.
func each[S Kinds | Rules](set S) iter.Seq[S] {
	return func(yield func(S) bool) {
		for rest := set; rest != 0 && yield(rest&-rest); rest &= rest - 1 {
		}
	}
}

func names[S Kinds | Rules](set S, all ...string) string {
	var found []string
	for member := range each(set & (1<<len(all) - 1)) {
		found = append(found, all[bits.TrailingZeros32(uint32(member))])
	}
	return strings.Join(found, ", ")
}

// Difference exempts some kinds of call from some rules.
type Difference struct {
	Kinds  Kinds
	Skip   Rules
	Reason string // for the manual
}

// Differences lists every exemption from a rule. The pipeline follows this table, and the manual prints it. It must not
// be modified.
var Differences = []Difference{
	{
		KindEmergency, AllRules &^ (RuleDialPlan | RuleEmergency | RulePrice),
		"An emergency call must get through. It is charged as far as it has a rate and the payer has money.",
	},
	{
		KindFree, RulePrice | RuleFunds | RulePackages | RuleLockedRates | RuleResellerPolicy | RuleLookups,
		"The call stays in the switch and costs nothing. The reseller's locks and limits still apply.",
	},
	{
		KindOnNet, RuleDestinationFraud | RuleCountNoAnswer,
		"Callers must not be able to take one of your own numbers out of service. You can still forbid a complete number.",
	},
	{
		KindSurcharged, RulePackages,
		"The price of a package does not cover a surcharge, and the customer chooses the caller number.",
	},
	{
		incoming, RuleAccountPolicy | RuleResellerPolicy | RuleLockedRates | RulePackages,
		"These rules are about the numbers that a customer dials. The DID's own rate tables price an incoming call.",
	},
	{
		hops | originated | KindRedirect, RuleSource | RuleIdentity,
		"The switch dials, so there is no new address or signature to check.",
	},
	{
		KindPhone, RuleIdentity,
		"A phone can present only its own numbers.",
	},
	{
		fromMenu | KindRedirect, RuleDialPlan,
		"The number comes from a menu or a carrier, in international format. It gets only the steering prefix, and may have any length.",
	},
	{
		KindForward | KindMenu | KindBoundNumber | KindCallback, RuleCountCaller | RuleCountNoAnswer,
		"An outside caller can cause these calls, and must not be able to block a number.",
	},
	{
		outsideKinds, RuleBlockPayer | RuleCountInvalid,
		"An outside caller must not be able to stop the payer's own calls. Fraud rules count and block these calls separately.",
	},
	{
		KindOnNetDID, RuleEmergency | RuleLookups | RuleCountCaller,
		"These rules were applied to the call of the customer who dialled the DID.",
	},
	{
		KindDelivery | KindVoicemail, AllRules &^ (RuleBlacklist | RuleCalleePolicy),
		"The call only completes a call that has been admitted and is charged.",
	},
	{
		KindReplace, AllRules &^ (RuleLocks | RuleSource),
		"No number is dialled, and the replaced call is still charged.",
	},
	{
		KindRedirect, RuleEmergency | RuleLocks | RuleLimits | RuleCountCaller | RuleCountInvalid,
		"The call is in progress. It keeps its line and the price of the dialled number, and the new number must not cost more. " +
			"From feature level 2, an emergency call may go to a number that costs more, and to another emergency number.",
	},
	{
		KindExternal, AllRules &^ (RulePrice | RuleFunds | RulePackages),
		"The call has already taken place.",
	},
}

// Applies reports whether a call of the kinds k must pass all the given rules.
func (k Kinds) Applies(rules Rules) bool { return k.skips()&rules == 0 }

func (k Kinds) skips() (skip Rules) {
	for _, d := range Differences {
		if k&d.Kinds != 0 {
			skip |= d.Skip
		}
	}
	return skip
}
