package core

import "fmt"

// The feature levels of this program (RULES.md, rule 10).
const (
	// Level is the newest feature level that this program supports.
	Level = 2
	// MinLevel is the oldest feature level whose commands this program can apply. It is the Level of the previous minor
	// release. Snapshots of every earlier level can still be read.
	MinLevel = 1
)

// Gate names one change to the outcome of Apply. Its value is the feature level that introduces the change.
type Gate uint16

// The gates. Add a gate for each changed outcome, and test it with [Env.Since]. When MinLevel reaches a gate, the test
// in cmd/tidy fails until the gate and the old behaviour are deleted.
const (
	// LevelKeepBlocks keeps a new blacklist entry from shortening or narrowing the entry that it replaces.
	LevelKeepBlocks Gate = 2
	// LevelDeckEncoding lets the import profile of a rate table name an encoding. The API enforces it, because nodes of level
	// 1 reject such a profile.
	LevelDeckEncoding Gate = 2
	// LevelNumberPlans lets rules and prices see a number without a trunk prefix after its country code, and lets blocks
	// hold for a number with extra digits.
	LevelNumberPlans Gate = 2
	// LevelNumberTypes takes the type of a number from its numbering plan, unless an area overrides it.
	LevelNumberTypes Gate = 2
	// LevelListPatterns lets a number list hold ranges, and lets an entry such as 4490* block a prefix.
	LevelListPatterns Gate = 2
	// LevelRoutingNumbers converts the routing numbers of tables and customers to international format.
	LevelRoutingNumbers Gate = 2
	// LevelIndirectUse rejects the deletion of a record that is in use although no reference names it, such as a rented DID.
	LevelIndirectUse Gate = 2
	// LevelUnchanged marks the result of an operator's command that has changed nothing.
	LevelUnchanged Gate = 2
	// LevelRejectedResellers names the customer's resellers in the CDR of a rejected call.
	LevelRejectedResellers Gate = 2
	// LevelFeedExpiry keeps the expiry of a feed from lifting the networks that were added to its list by hand.
	LevelFeedExpiry Gate = 2
	// LevelListedIPv6 stores the addresses of IPv6 networks in number tables, so that they can be exported. The API enforces it,
	// because nodes of level 1 would count each address as further rows.
	LevelListedIPv6 Gate = 2
	// LevelHandLocks stores a rate that is locked by hand with its table, so that no version of the table can lift it.
	LevelHandLocks Gate = 2
	// LevelRaisedAt records the log index at which the feature level has risen.
	LevelRaisedAt Gate = 2
	// LevelBranches gives the log an identity when the feature level rises.
	LevelBranches Gate = 2
	// LevelNoSecondSwitch enforces the allowed addresses of accounts, the locks of carriers and the RTP timeouts of
	// gateways unless a parameter has been set that turns them off.
	LevelNoSecondSwitch Gate = 2
	// LevelPortWithPassword enforces the source port of a mapping gateway that has a user name.
	LevelPortWithPassword Gate = 2
	// LevelMisplacedRestrictions rejects a restriction that has no effect on its object, such as a call limit of a carrier.
	LevelMisplacedRestrictions Gate = 2
	// LevelSharedAddress asks a device for its password even if it calls from the IP address of a trunk.
	LevelSharedAddress Gate = 2
	// LevelWaitingAccounts lets only administrators release an account that waits to move from VOS3000.
	LevelWaitingAccounts Gate = 2
	// LevelSecretURLs keeps the secret parts of URLs out of the stored audit trail.
	LevelSecretURLs Gate = 2
	// LevelRollback records where each process of a node has joined the log, and lets operators close an alarm about a rollback.
	LevelRollback Gate = 2
	// LevelBackupDefects records the defects of a backup, and lowers its restorable moment.
	LevelBackupDefects Gate = 2
	// LevelCustomerCDRs adds SFTP channels, schedules that send CDRs, and sinks with the customer's view. The API enforces it
	// too, because nodes of level 1 cannot read their settings.
	LevelCustomerCDRs Gate = 2
	// LevelRecordingCopies copies recordings to a second node and to the backup. An erasure is then recorded, so that it
	// reaches all copies, and it no longer deletes the SIP traces of other customers.
	LevelRecordingCopies Gate = 2
	// LevelUnknownCost skips a route whose cost is missing from the carrier's rate table or cannot be converted, and marks
	// the CDR of a call without a carrier's price.
	LevelUnknownCost Gate = 2
	// LevelEmergencyPrices keeps the prices, taxes and areas of international numbers away from a short emergency number, and marks
	// the CDR of an emergency call.
	LevelEmergencyPrices Gate = 2
	// LevelPaymentKeys stores the idempotency key of a payment with the payment, so that the key does not expire.
	LevelPaymentKeys Gate = 2
	// LevelFreedReferences lets a new payment take the reference of a payment that was undone.
	LevelFreedReferences Gate = 2
	// LevelRentOnce charges no account twice for the same days of a DID.
	LevelRentOnce Gate = 2
	// LevelReturns keeps each refund and dispute of an online payment by its own ID, and shows those that match no payment.
	LevelReturns Gate = 2
	// LevelStripeMinimum asks no customer for less than Stripe accepts.
	LevelStripeMinimum Gate = 2
	// LevelEvidence derives the charge of a call from all that nodes have observed, in any order (package billing/talk).
	LevelEvidence Gate = 2
	// LevelWebRTC stores the ICE credentials and the DTLS keys of a browser with its call. Call control enforces it, because
	// nodes of level 1 cannot read such a call. It also adds the setting may_call, and tokens with the role portal.
	LevelWebRTC Gate = 2
	// LevelStreams adds voice agents and copies of the voice. The API enforces it too, because nodes of level 1 cannot read their
	// settings.
	LevelStreams Gate = 2
	// LevelLegRealm stores a carrier's digest realm with its leg. Call control enforces it, because nodes of level 1 cannot read
	// such a leg.
	LevelLegRealm Gate = 2
	// LevelDeltas lets Progress and AnswerCall give a call's dialogs as changes to its record. Call control enforces it too,
	// because nodes of level 1 cannot decode such a command.
	LevelDeltas Gate = 2
	// LevelJoinedAt records when an attended transfer has joined two calls, so that their parties hear the recording announcement.
	LevelJoinedAt Gate = 2
	// LevelBackupRoutes adds the setting backup of a routing gateway. The API enforces it too, because nodes of level 1 cannot
	// read the setting.
	LevelBackupRoutes Gate = 2
	// LevelRatingRuns stores with each answered call the numbers of its price lookups, so that it can be rated again.
	LevelRatingRuns Gate = 2
	// LevelAudio stores the measurements of a call's audio in its CDR, and lets routing, alarm rules and report schedules use
	// them. Call control and the API enforce it too, because nodes of level 1 cannot read the measurements or the settings.
	LevelAudio Gate = 2
	// LevelFinalDelivery ends the retries of an alarm mail that a server has rejected permanently.
	LevelFinalDelivery Gate = 2
	// LevelBatches lets a change depend on the success of the change before it, so that the API can commit a series of changes
	// at once and still stop at the first rejection.
	LevelBatches Gate = 2
	// LevelBlockedByHand makes the rejection of a call say that an operator has blocked the number, instead of naming a list.
	LevelBlockedByHand Gate = 2
	// LevelExports records exports in the audit trail.
	LevelExports Gate = 2
)

// Since reports whether the cluster has reached the feature level of a gate.
func (s *Env) Since(g Gate) bool { return s.Head.Level >= uint16(g) }

// Levelled is a record with settings that an earlier feature level lacks.
type Levelled interface {
	// NeedsLevel returns the gate that must be open for the record's current settings, or 0.
	NeedsLevel() Gate
}

// CheckLevel rejects a record whose settings need a higher feature level than the given one.
func CheckLevel(r Levelled, level uint16) Outcome {
	if g := r.NeedsLevel(); level < uint16(g) {
		return Reject(Conflict, fmt.Sprintf("these settings need feature level %d: finish the upgrade of the cluster first", g))
	}
	return Outcome{}
}

// LevelChange describes an existing object that behaves differently once a gate is open.
type LevelChange struct {
	Gate   Gate
	Object string // such as `account "acme"`
	Change string // what will be different. It must not contain counters or times, because operators confirm this text.
	Keep   string // the command that keeps the old behaviour
}
