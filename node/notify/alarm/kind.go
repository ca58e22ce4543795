package alarm

// Kind identifies the type of problem that an alarm reports.
type Kind string

// The kinds of alarms. Each comment also says what Alarm.Subject holds for the kind.
const (
	Node         Kind = "node"         // a node is down; subject: its name
	Quorum       Kind = "quorum"       // the cluster cannot survive another failure; subject: "cluster"
	Lease        Kind = "lease"        // a node cannot reach a majority; subject: its name
	Disk         Kind = "disk"         // a disk hangs, or is full or nearly so; subject: the node
	Clock        Kind = "clock"        // a wall clock is wrong; subject: the node
	Address      Kind = "address"      // a service address does not work as assigned; subject: the IP
	Gateway      Kind = "gateway"      // a routing gateway does not answer; subject: its name
	Registration Kind = "registration" // a gateway rejects our registration; subject: its name
	Phone        Kind = "phone"        // a phone's requests from an address are ignored; subject: its number
	Certificate  Kind = "certificate"  // a certificate has expired or soon will; subject: its owner or file
	State        Kind = "state"        // the replicated states of two nodes differ; subject: the node
	Snapshot     Kind = "snapshot"     // a new snapshot could not be restored and was discarded; subject: the node
	Backup       Kind = "backup"       // a new backup could not be restored; subject: the node that wrote it
	Invariant    Kind = "invariant"    // the latest snapshot breaks an invariant but can be restored; subject: the node
	Records      Kind = "records"      // a node is missing CDRs; subject: its name
	Sink         Kind = "sink"         // a sink fails, lags or has missed CDRs; subject: its name
	Overload     Kind = "overload"     // more new calls arrive than the cluster can set up; subject: the node
	Ports        Kind = "ports"        // calls are rejected for lack of media ports; subject: the node
	Reaper       Kind = "reaper"       // many calls have lost one party at once; subject: the node
	NoACK        Kind = "no-ack"       // callers send no ACK for answered calls; subject: their gateway
	Fraud        Kind = "fraud"        // a customer has broken a fraud rule; subject: account/rule
	Quality      Kind = "quality"      // a routing gateway is below its minimum ASR or ACD; subject: its name
	Balance      Kind = "balance"      // a customer or carrier account has a low balance; subject: the account
	Mailing      Kind = "mailing"      // a scheduled report was not delivered; subject: the schedule
	Loss         Kind = "loss"         // calls cost more than they earn; subject: the customer or the carrier
)

// About holds the default severity, impact and next step for all alarms of a kind.
type About struct {
	Kind     Kind
	Severity Severity
	Meaning  string // the impact on calls and money
	Next     string // the command to run or the action to take next
}

// Kinds returns the description of every kind of alarm.
func Kinds() []About {
	return []About{
		{Node, Critical, "its calls and addresses are on other nodes; the cluster bears fewer failures", "start it again: systemctl start tandem, and look at its log: journalctl -u tandem"},
		{Quorum, Critical, "one more failure stops new calls and all changes", "bring the missing nodes back: tandem members"},
		{Lease, Critical, "it takes no calls, and what it served moves to other nodes", "look at its network to the others: tandem raft peers"},
		{Disk, Critical, "it can neither commit nor store; others take its calls over", "make room in its data directory, or replace the disk; the node comes back by itself"},
		{Clock, Critical, "times in its log are wrong, certificates may seem to have ended, and it does not lead", "set its clock: chronyc makestep (or timedatectl set-ntp true)"},
		{Address, Critical, "calls to this address do not arrive, or only some of them", "tandem members, and on the node: ip address show"},
		{Gateway, Critical, "calls go to the next gateway that has a route, or are refused", "tandem gateway show NAME; then ask the carrier"},
		{Registration, Critical, "the carrier sends no calls, and may refuse ours", "check user, password and realm: tandem gateway show NAME"},
		{Phone, Warning, "it can neither call nor be called from there until it has its password, or somebody stops guessing it", "tandem phone show NUMBER"},
		{Certificate, Warning, "when it ends, nobody connects who checks it", "renew it, and reload: systemctl reload tandem"},
		{State, Critical, "one of the nodes decides wrongly about calls or money", "tandem raft peers; send both nodes' logs to support before anything is restarted"},
		{Snapshot, Critical, "the node keeps its older snapshots and can restart, but its log grows and it cannot make backups", "tandem help backup"},
		{Backup, Critical, "changes since the last good backup are lost if all nodes lose their disks", "tandem help backup"},
		{Invariant, Critical, "balances or settings may be wrong; the node can still restart and make backups", "tandem help backup"},
		{Records, Warning, "this node's lists of call records are incomplete; nothing is lost while another node has them", "wait while it fetches them; if it lasts, look at its log"},
		{Sink, Minor, "calls go on and CDRs wait for it; events and SIP messages are not kept for long", "tandem sink list"},
		{Overload, Minor, "the surplus is refused with 503 and Retry-After, running calls are not touched", "give the nodes more CPU, or hold the callers down: tandem gateway set NAME --max-cps N"},
		{Ports, Critical, "new calls get 503 until others have ended", "widen ports in the section [media] of all nodes, or limit the customer: tandem account set NAME --max-calls N"},
		{Reaper, Minor, "these calls are ended and charged to their last sign of life", "look at the network to the peers: tandem cdr search --reason reaped"},
		{NoACK, Minor, "somebody forges its address, or our answers do not reach it; the customer pays nothing, but carriers bill these calls", "tandem cdr search --reason unacknowledged; give the gateway a password"},
		{Fraud, Major, "somebody may be calling at this customer's expense", "tandem fraud list; ask the customer, then tandem fraud clear ACCOUNT"},
		{Quality, Warning, "other gateways get its calls until a few trial calls go well", "tandem route quality"},
		{Balance, Minor, "calls are refused when the money and the credit are used up", "tell the customer; tandem account topup ACCOUNT AMOUNT"},
		{Mailing, Minor, "somebody lacks a report or a statement", "tandem report-schedule show NAME"},
		{Loss, Minor, "each further call may lose money", "tandem profit --by destination; compare prices, increments and exchange rates"},
	}
}

// Known reports whether there is a check of this kind.
func (k Kind) Known() bool { return k.about().Next != "" }

func (k Kind) about() About {
	for _, a := range Kinds() {
		if a.Kind == k {
			return a
		}
	}
	return About{Kind: k, Severity: Critical}
}
