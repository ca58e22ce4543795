package alarm

// Kind identifies the type of problem that an alarm reports.
type Kind string

// The kinds of alarms. Each comment also says what Alarm.Subject holds for the kind.
const (
	Node         Kind = "node"         // a node is down; subject: its name
	Quorum       Kind = "quorum"       // the cluster cannot survive another failure; subject: "cluster"
	Zone         Kind = "zone"         // the cluster cannot survive the loss of one zone; subject: the zone
	Lease        Kind = "lease"        // a node cannot reach a majority; subject: its name
	Disk         Kind = "disk"         // a disk hangs, or is full or nearly so; subject: the node
	Clock        Kind = "clock"        // a wall clock is wrong; subject: the node
	Time         Kind = "time"         // the cluster's time differs from the hosts' clocks; subject: "cluster"
	Address      Kind = "address"      // a service address does not work as assigned; subject: the IP
	Link         Kind = "link"         // the interface for calls has no link or no router; subject: the node
	Gateway      Kind = "gateway"      // a routing gateway does not answer; subject: its name
	Registration Kind = "registration" // a gateway rejects our registration; subject: its name
	Phone        Kind = "phone"        // a phone's requests from an address are ignored; subject: its number
	Certificate  Kind = "certificate"  // a certificate has expired or soon will; subject: its owner or file
	State        Kind = "state"        // the replicated states of two nodes differ; subject: the node
	Snapshot     Kind = "snapshot"     // a new snapshot could not be restored and was discarded; subject: the node
	Backup       Kind = "backup"       // a new backup could not be restored; subject: the node that wrote it
	Invariant    Kind = "invariant"    // the latest snapshot breaks an invariant but can be restored; subject: the node
	Panic        Kind = "panic"        // a bug has ended a piece of work on a node; subject: the kind of work
	Command      Kind = "command"      // a part of the log cannot be applied; subject: the command, job, call or paused node
	Records      Kind = "records"      // a node is missing CDRs; subject: its name
	Sink         Kind = "sink"         // a sink fails, lags or has missed CDRs; subject: its name
	Recording    Kind = "recording"    // recordings cannot be written, copied or deleted; subject: the node
	Overload     Kind = "overload"     // more new calls arrive than the cluster can set up; subject: the node
	Limit        Kind = "limit"        // a limit drops traffic of known peers; subject: the name of the limit
	Transcoding  Kind = "transcoding"  // the CPU budget for transcoding is used up; subject: the node
	Ports        Kind = "ports"        // calls are rejected for lack of media ports; subject: the node
	Reaper       Kind = "reaper"       // many calls have lost one party at once; subject: the node
	NoACK        Kind = "no-ack"       // callers send no ACK for answered calls; subject: their gateway
	Fraud        Kind = "fraud"        // a customer has broken a fraud rule; subject: account/rule
	Quality      Kind = "quality"      // a routing gateway is demoted for its ASR, ACD or audio; subject: its name
	Balance      Kind = "balance"      // an account's balance has crossed a threshold; subject: the account
	Mailing      Kind = "mailing"      // a scheduled report was not delivered; subject: the schedule
	Invoice      Kind = "invoice"      // an invoice cannot be issued or mailed; subject: the account
	Voicemail    Kind = "voicemail"    // a voice message cannot be mailed; subject: the phone
	Payment      Kind = "payment"      // an online payment or its return could not be booked; subject: the payment provider
	Rating       Kind = "rating"       // the latest rating run has stopped by itself; subject: its number
	Emergency    Kind = "emergency"    // a customer or reseller has unusually many emergency calls; subject: the account
	Loss         Kind = "loss"         // calls cost more than they earn; subject: the customer or the carrier
	Unpriced     Kind = "unknown-cost" // calls skip a gateway because their cost is unknown; subject: the routing gateway

	Branch Kind = "branch"        // another branch of the cluster runs, or the cluster leaves duties out; subject: that node, or "cluster"
	Level  Kind = "feature-level" // all nodes support a feature level that is not active; subject: "cluster"

	History       Kind = "history"        // sealing, copying or rewriting the history fails; subject: node/job
	HistoryDamage Kind = "history-damage" // a history file was found damaged; subject: the node or the sink
	HistoryBudget Kind = "history-budget" // the disk budget for history is running out; subject: the node
)

// About describes one kind of alarm: its default severity, its impact, and what the operator should do next.
type About struct {
	Kind     Kind
	Severity Severity
	Meaning  string // the impact on calls and money
	Next     string // the command to run or the action to take next
}

// Kinds returns the description of every kind of alarm.
func Kinds() []About {
	return []About{
		{Node, Critical, "other nodes have taken over its calls and addresses, and the cluster can survive fewer failures", "start the node " +
			"again and read its log: systemctl start tandem; journalctl -u tandem"},
		{Quorum, Critical, "if one more node fails, new calls and all changes will be rejected", "restart the nodes that are down: tandem cluster members"},
		{Zone, Warning, "if this zone fails, new calls and all changes will be rejected", "add nodes or a witness, so that " +
			"there are at least three zones: tandem help capacity"},
		{Lease, Critical, "the node takes no calls, and other nodes take over its calls and addresses", "check the network between this " +
			"node and the other nodes: tandem cluster raft peers"},
		{Disk, Critical, "the node cannot store data, so other nodes take over its calls", "free space in the node's data " +
			"directory, or replace the disk; the node then recovers automatically"},
		{Clock, Critical, "times in the node's log are wrong, certificates may appear to have expired, and the node cannot be the leader", "synchronize the " +
			"node's clock with NTP: chronyc makestep (or timedatectl set-ntp true)"},
		{Time, Critical, "CDRs have wrong times, and price changes, monthly fees and expiry dates take effect at the wrong moment", "check the hosts' " +
			"clocks, then correct the cluster's time: tandem cluster clock"},
		{Address, Critical, "some or all calls to this address do not arrive", "check which node serves the " +
			"address, and that node's network interfaces: tandem cluster members; ip address show"},
		{Link, Critical, "its addresses and calls move to a node with a working link; if there is none, " +
			"its calls have no audio", "check the node's cable, switch port and router: ip link show"},
		{Gateway, Critical, "calls fail over to the next route, or are rejected if there is none", "check the gateway's address, " +
			"then contact its owner: tandem gateway show NAME"},
		{Registration, Critical, "the carrier sends us no calls, and may reject our calls", "check the user name, password and realm: tandem gateway show NAME"},
		{Phone, Warning, "the phone is blocked at that IP address and cannot make or receive calls until it stops sending a " +
			"wrong password", "check the password in the phone: tandem phone show NUMBER"},
		{Certificate, Warning, "peers reject a certificate that is missing or has expired", "renew the certificate and reload the node: systemctl reload tandem"},
		{State, Critical, "one of the nodes may make wrong decisions about calls or money", "save the logs of both nodes and send " +
			"them to support before you restart anything: tandem cluster raft peers"},
		{Snapshot, Critical, "the node keeps its older snapshots and can restart, but its log grows and it cannot make backups", "keep your older " +
			"backups, and read the manual page on backups: tandem help backup"},
		{Backup, Critical, "changes since the last good backup are lost if all nodes lose their disks", "keep your older " +
			"backups, and read the manual page on backups: tandem help backup"},
		{Invariant, Critical, "balances or settings may be wrong; the node can still restart and make backups", "keep your older " +
			"backups, and read the manual page on backups: tandem help backup"},
		{Panic, Critical, "a bug in Tandem has ended one command, call, connection or background job", "report the stack " +
			"trace in the node's log: tandem help internal-errors"},
		{Command, Critical, "a bug in Tandem keeps this work from being carried out", "read what to do: tandem help internal-errors"},
		{Records, Warning, "CDR searches on this node are incomplete; nothing is lost as long as another node has the CDRs", "wait while the node " +
			"fetches the CDRs; if the alarm persists, read the node's log"},
		{History, Minor, "calls continue, but old CDRs may be unavailable and the history may need more disk space", "check the state of the " +
			"history: tandem cdr history status"},
		{HistoryDamage, Minor, "the file is replaced by another copy automatically, but a disk may be failing or someone may have edited the file",
			"check the disk, and then the repair: tandem cdr history status"},
		{HistoryBudget, Warning, "without more space, traces and the CDRs of unanswered calls are deleted, and then new calls are rejected",
			"add disk space or a bucket, or shorten the retention: tandem help history"},
		{Sink, Minor, "calls continue and CDRs are queued, but events and SIP messages are kept only briefly", "check the sink's last error: tandem cdr sink list"},
		{Overload, Minor, "excess calls are rejected with 503 and Retry-After; live calls are not affected", "add CPU capacity, " +
			"or limit the customers' calls per second: tandem gateway set NAME --max-cps N"},
		{Limit, Minor, "phones or gateways cannot connect, register or call, or must repeat their requests",
			"find the limit and its remedy in the manual: tandem help peer-limits"},
		{Ports, Critical, "new calls are rejected with 503 until other calls end", "widen media.ports in the configuration of all " +
			"nodes, or limit the customer's concurrent calls: tandem account set NAME --max-calls N"},
		{Recording, Minor, "recordings have gaps; the calls are not affected",
			"free disk space, raise RECORDING_DISK_LIMIT or add an s3 sink: tandem help recording"},
		{Transcoding, Major, "calls that need transcoding go to another route or are rejected with 503; live calls are not affected",
			"add a node or CPU cores, or raise media.transcoding_cpu: tandem help transcoding"},
		{Reaper, Minor, "these calls are ended and charged up to their last known activity", "check the network path to the " +
			"customers and carriers: tandem cdr search --reason reaped"},
		{NoACK, Minor, "the gateway's IP address is being spoofed, or our responses do not reach it; you pay the carriers " +
			"for these calls, but the first five in each hour are free for a customer that uses UDP without a password", "review the CDRs, " +
			"and give the gateway a password: tandem cdr search --reason unacknowledged"},
		{Fraud, Major, "somebody may be calling at this customer's expense", "check the calls with the customer, then clear the incident: tandem fraud clear ACCOUNT"},
		{Quality, Warning, "other gateways get its calls until a few trial calls succeed", "review the gateway's quality: tandem route quality"},
		{Balance, Minor, "calls are rejected when the balance and the credit are used up", "ask the customer to pay, " +
			"and book the payment: tandem account topup ACCOUNT AMOUNT"},
		{Mailing, Minor, "a recipient has not received a report or statement", "check the schedule's recipients and mail channel: tandem report schedule show NAME"},
		{Invoice, Minor, "a customer has not received an invoice or a reminder", "correct the cause that the alarm names; Tandem retries automatically"},
		{Voicemail, Minor, "a voice message has not been mailed, and is retried for three days", "check the mail channel \"default\" and the phone's voicemail addresses"},
		{Payment, Major, "a payment, refund or chargeback has not been booked on any account", "assign or dismiss the payments: tandem account online-payment list --status unmatched"},
		{Rating, Minor, "only a part of the calls is corrected", "resume or reverse the run, or start a new run: tandem help rating-again"},
		{Emergency, Major, "a major incident is under way, or a customer is abusing emergency calls", "ask the customer, and raise EMERGENCY_CALL_ALLOWANCE if the calls are genuine"},
		{Branch, Critical, "two clusters hold the same money, and each can spend all of it", "decide which cluster stays, and stop " +
			"the other after you have booked its calls: tandem help restore"},
		{Level, Warning, "the repairs and features of the new version stay off, and the next release will not start", "finish the upgrade: tandem cluster upgrade finish"},
		{Loss, Minor, "each further call may lose money", "compare prices, increments and exchange rates: tandem report profit --by destination"},
		{Unpriced, Minor, "calls take another route or fail", "add the missing rate, or set allow_unknown_cost on the gateway"},
	}
}

// Known reports whether k is one of the alarm kinds that [Kinds] lists.
func (k Kind) Known() bool { return k.about().Next != "" }

// Impact returns what an alarm of this kind means for calls and money.
func (k Kind) Impact() string { return k.about().Meaning }

func (k Kind) about() About {
	for _, a := range Kinds() {
		if a.Kind == k {
			return a
		}
	}
	return About{Kind: k, Severity: Critical}
}
