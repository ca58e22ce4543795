package privacy

import (
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"
)

// Class says how an operation behaves while numbers are hidden.
type Class uint8

// The classes of operations.
const (
	Unclassified Class = iota // treated like Closed; a test fails for such an operation
	Closed                    // rejected
	Masked                    // the JSON response passes through [Mask]
	SelfMasked                // the handler writes a file or a stream, and must mask it
	Plain                     // the response has no telephone numbers
)

// operations lists the IDs of the operations in each class, apart from the standard operations on [entities].
var operations = [...]string{
	Closed: revealing + guessing + escaping,
	Masked: `search-cdrs follow-cdrs get-cdr list-calls search-calls get-call end-call list-traffic list-quality get-report
		list-blocks dry-run-blacklist list-fraud-incidents clear-fraud-incidents dry-run-fraud-rule list-changes
		list-alarms get-alarm raise-alarm set-alarm-state list-alarm-events list-deliveries get-status transfer-leadership
		account-ledger adjust top-up zero-account lock-account unlock-account redeem-card buy-package list-purchases
		list-payments undo-payment list-cards set-card-status list-findings ping-routing-gateway resume-routing-gateway
		list-invoices get-invoice preview-invoice issue-invoice credit-invoice send-invoice search get-instructions get-readiness
		list-rating-runs get-rating-run`,
	SelfMasked: `follow-events export-cdrs export-report trace-call`,
	Plain: `sign-in sign-out get-session touch-session change-password offer-totp enrol-totp list-sessions end-session list-tokens
		get-password-reset request-password-reset reset-password list-schemas search-manual get-manual-page
		get-single-sign-on begin-single-sign-on finish-single-sign-on
		list-nodes get-node drain-node undrain-node list-members list-hosts list-addresses list-peers list-elections
		list-hashes compare-states get-clock get-game list-parameters get-parameter list-cdr-days get-history list-reports
		get-invoice-numbers confirm-invoice-numbers list-fonts
		rebuild-statistics ledger-sums export-invoices list-payment-options start-checkout list-online-payments
		assign-online-payment dismiss-online-payment receive-payment-notice
		list-rates get-rate list-rate-versions diff-rates export-rates export-exchange-rates export-networks make-rate-deck list-prompts list-sounds
		begin-dry-run end-dry-run get-profile`,
}

const (
	// revealing lists the operations whose responses cannot be masked, or are useless without whole numbers.
	revealing = ` get-backup export-cluster get-recording download-recording listen-to-call get-sound say-phrase get-invoice-pdf try-message
		export-phones export-areas export-numbers run-batch
		export-dids list-did-offers list-did-targets list-numbers generate-cards try-menu metrics `
	// guessing lists the operations that could confirm a guessed number. That includes checking the hash of a change.
	guessing = ` trace-back reconcile-calls charge-external why-blocked put-block delete-block get-number simulate-route
		test-dial-plan test-number-group test-number-list order-did import-dids drop-contacts verify-changes preview-rating-run
		create-phone-credential revoke-phone-credentials preview-routes preview-fraud-rule preview-rates
		preview-import-routes preview-number-group preview-number-list `
	// escaping lists the operations that grant access, or change what happens to calls and data.
	escaping = ` create-token revoke-token unlock-user invite-user undo-change set-parameter get-node-keys put-node-keys admit-node
		remove-node retire-address rehome-address get-level raise-level get-branches resume-duties list-branch-bookings merge-branch
		 advance-clock play-game strike-node purge-cdrs seek-sink
		test-channel retry-deliveries discard-deliveries originate-call transfer-call play-sound stop-playback put-sound
		delete-sound import-numbers roll-back-numbers import-rates set-rate close-rate rollback-rates
		seal-history abandon-history erase-customer put-font delete-font import-phones import-areas import-exchange-rates
		import-networks start-rating-run stop-rating-run resume-rating-run `
)

// entities lists the paths of entities by the class of reading them. Changing an entity is always closed: a user could
// grant itself the permission, send calls or CDRs to its own server, or shift the hidden digits with a dial plan.
var entities = [...]string{
	Closed: `/phones /dids /access-numbers /bound-numbers /number-lists /number-groups /number-tables /menus /lookups
		/sinks /channels /payment-providers`,
	Masked: `/accounts /gateways/mapping /gateways/routing /gateway-groups /time-rules /header-rules /fraud-rules /alarm-rules
		/card-batches /packages /domains /areas`,
	Plain: `/rate-tables /calendars /exchange-rates /subscriptions /network-lists /letterheads /report-schedules
		/certificates /signing-keys /trust-lists /users /roles /identity-providers`,
}

// ClassOf returns the class of an operation.
func ClassOf(op *huma.Operation) Class {
	for class, ids := range operations {
		if listed(ids, op.OperationID) {
			return Class(class)
		}
	}
	for class, paths := range entities {
		if listed(paths, strings.TrimSuffix(op.Path, "/{id}")) {
			if op.Method != http.MethodGet {
				return Closed
			}
			return Class(class)
		}
	}
	return Unclassified
}
