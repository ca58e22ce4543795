package metrics

import "github.com/prometheus/client_golang/prometheus"

// The names of all metrics of a node, apart from the Go runtime and process metrics. Values are in base units. Counters
// end in _total and start at 0 when the process starts. Labels have bounded cardinality: they never contain a phone
// number, a Call-ID or an account.
const (
	// BuildInfo is always 1. Its labels give the build version and the Go version.
	BuildInfo = "tandem_build_info"

	// Alarm is 1 for each problem that this node has detected. The node's status shows the same problems.
	Alarm = "tandem_alarm"
	// Alarms is the number of cluster alarms that are not closed, by severity and state.
	Alarms = "tandem_cluster_alarms"
	// AlarmMessagesFailing is the number of alarm notifications whose last delivery attempt failed.
	AlarmMessagesFailing = "tandem_alarm_messages_failing"
	// AlarmMessagesTotal counts alarm notifications that were delivered, or dropped to make room for newer ones.
	AlarmMessagesTotal = "tandem_alarm_messages_total"
	// AlarmSymptomsDroppedTotal counts reported symptoms that were dropped because the replicated state had no room for
	// them.
	AlarmSymptomsDroppedTotal = "tandem_alarm_symptoms_dropped_total"

	// CallsActive is the number of calls that this node serves, in any state.
	CallsActive = "tandem_calls_active"
	// CallsPending is the number of INVITEs whose StartCall command has not been committed yet.
	CallsPending = "tandem_calls_pending"
	// CallsTotal counts the calls on this node, by result.
	CallsTotal = "tandem_calls_total"
	// CallEventsTotal counts events during calls, by event.
	CallEventsTotal = "tandem_call_events_total"
	// RefusedEarlyTotal counts the calls and packets that this node's admission control rejected before they reached
	// the Raft log, by reason.
	RefusedEarlyTotal = "tandem_refused_early_total"

	// CallsUnacknowledgedTotal counts calls whose caller never acknowledged the answer, by gateway.
	CallsUnacknowledgedTotal = "tandem_calls_unacknowledged_total"
	// HTTPRefusedTotal counts API connections that were rejected for exceeding a connection limit.
	HTTPRefusedTotal = "tandem_http_refused_total"
	// APILimitedTotal counts API requests that were rejected for exceeding a limit, by operation and error code.
	APILimitedTotal = "tandem_api_limited_total"
	// SignInsRefusedTotal counts rejected sign-in attempts of console users.
	SignInsRefusedTotal = "tandem_sign_ins_refused_total"

	// SIPRequestsTotal counts requests, by method and direction.
	SIPRequestsTotal = "tandem_sip_requests_total"
	// SIPResponsesTotal counts responses, by class of status and direction.
	SIPResponsesTotal = "tandem_sip_responses_total"
	// SIPRetransmissionsTotal counts retransmitted SIP messages, by direction.
	SIPRetransmissionsTotal = "tandem_sip_retransmissions_total"
	// SIPParseErrorsTotal counts received SIP messages that were rejected as malformed, by reason.
	SIPParseErrorsTotal = "tandem_sip_parse_errors_total"
	// SIPRefusedTotal counts well-formed requests that were refused before call
	// control saw them, by status.
	SIPRefusedTotal = "tandem_sip_refused_total"
	// SIPDroppedTotal counts messages and connections that were dropped on purpose, by
	// reason.
	SIPDroppedTotal = "tandem_sip_dropped_total"
	// SIPTimeoutsTotal counts SIP transactions that timed out, by the missing message (response or ACK).
	SIPTimeoutsTotal = "tandem_sip_timeouts_total"
	// SIPTransactionsActive is the number of active SIP transactions, by role (server or client).
	SIPTransactionsActive = "tandem_sip_transactions_active"
	// SIPConnections is the number of open SIP connections over TCP, TLS and WebSocket.
	SIPConnections = "tandem_sip_connections"

	// RTPSessionsActive is the number of calls whose media this node relays.
	RTPSessionsActive = "tandem_rtp_sessions_active"
	// RTPPorts is the number of unavailable media ports, by state (used or quarantined).
	RTPPorts = "tandem_rtp_ports"
	// RTPPacketsTotal counts relayed packets, RTP and RTCP.
	RTPPacketsTotal = "tandem_rtp_packets_total"
	// RTPBytesTotal counts relayed bytes of UDP payload.
	RTPBytesTotal = "tandem_rtp_bytes_total"
	// RTPDroppedTotal counts packets that were not relayed, by reason.
	RTPDroppedTotal = "tandem_rtp_dropped_packets_total"

	// GatewayChannels is the number of live calls of a gateway in the whole cluster, by gateway and role. Only the
	// first 1000 gateways of each role are included.
	GatewayChannels = "tandem_gateway_channels"
	// GatewayUp is 0 while a routing gateway is disabled or has asked us to back off, and 1 otherwise.
	GatewayUp = "tandem_gateway_up"
	// GatewayAnswers is 0 while a routing gateway does not answer OPTIONS from this
	// node at any of its addresses, else 1.
	GatewayAnswers = "tandem_gateway_answers"
	// GatewayRegistered is 1 while we are registered with a routing gateway that requires registration, and 0
	// otherwise.
	GatewayRegistered = "tandem_gateway_registered"
	// GatewayChecksTotal counts OPTIONS health checks of gateways, by result.
	GatewayChecksTotal = "tandem_gateway_checks_total"
	// PhoneEventsTotal counts the registrations, authentications and probes of phones on this node, by event. It
	// includes senders that only claim to be phones.
	PhoneEventsTotal = "tandem_phone_events_total"

	// StateRecords is the number of records in the state machine, by kind.
	StateRecords = "tandem_state_records"
	// StateBoundUsage is the used fraction of each size limit of the replicated state.
	StateBoundUsage = "tandem_state_bound_usage_ratio"
	// GatewayDemoted is 1 while a routing gateway is demoted or suspended for poor quality.
	GatewayDemoted = "tandem_gateway_demoted"
	// LookupsTotal counts number lookups, by lookup and result (answered, cached, failed or overloaded).
	LookupsTotal = "tandem_lookups_total"
	// StateIndex is the index of the last log entry applied to the state.
	StateIndex = "tandem_state_index"
	// StateTime is the time of the replicated state, as carried by the Raft log entries, in seconds since 1970.
	StateTime = "tandem_state_time_seconds"
	// BlacklistEntries is the number of entries in the dynamic blacklist.
	BlacklistEntries = "tandem_blacklist_entries"
	// BlacklistEvictedTotal counts the time windows that were evicted to keep the dynamic blacklist within its size
	// limit. The blacklist uses these windows to count recent events.
	BlacklistEvictedTotal = "tandem_blacklist_evicted_windows_total"
	// ClusterCallsActive is the number of live calls in the whole cluster.
	ClusterCallsActive = "tandem_cluster_calls_active"
	// HashMismatchTotal counts checkpoints at which this node's state differed from another node's, and snapshots whose
	// records did not match the stored hash. Any value other than 0 warrants an alarm.
	HashMismatchTotal = "tandem_fsm_state_hash_mismatch_total"
	// VerificationFailuresTotal counts new snapshots and backups that could not be restored, and snapshots that break
	// an invariant, by kind.
	VerificationFailuresTotal = "tandem_verification_failures_total"

	// Serving is 1 while this node accepts calls. To accept calls, the node must have announced itself to the cluster
	// and must hold a lease.
	Serving = "tandem_serving"
	// Draining is 1 while this node is draining.
	Draining = "tandem_draining"
	// LeaseHeld is 1 while this node holds its lease, which permits it to send to peers outside the cluster.
	LeaseHeld = "tandem_lease_held"
	// LeaseLeftSeconds is the time until the lease expires unless it is renewed.
	LeaseLeftSeconds = "tandem_lease_left_seconds"
	// LeasePingsTotal counts lease renewal pings, by result.
	LeasePingsTotal = "tandem_lease_pings_total"
	// Addresses is the number of service addresses on this node, by state (open or leaving).
	Addresses = "tandem_addresses"
	// TakeoverEventsTotal counts the node failover events that this node saw, by event. The events concern service
	// addresses and incarnations (an incarnation is one run of a node, from its start to its death).
	TakeoverEventsTotal = "tandem_takeover_events_total"

	// RaftIsLeader is 1 on the leader.
	RaftIsLeader = "tandem_raft_is_leader"
	// RaftHasLeader is 1 while this node knows a leader.
	RaftHasLeader = "tandem_raft_has_leader"
	// RaftTerm is the current Raft term.
	RaftTerm = "tandem_raft_term"
	// RaftCommitIndex is the newest committed index that this node knows.
	RaftCommitIndex = "tandem_raft_commit_index"
	// RaftAppliedIndex is the newest index that this node has applied.
	RaftAppliedIndex = "tandem_raft_applied_index"
	// RaftSnapshotIndex is the index of this node's newest snapshot.
	RaftSnapshotIndex = "tandem_raft_snapshot_index"
	// RaftFollowerLag is the number of entries by which a peer lags this node's commit index, by peer.
	RaftFollowerLag = "tandem_raft_follower_lag_entries"
	// RaftLeaderChangesTotal counts changes of leadership that this node saw.
	RaftLeaderChangesTotal = "tandem_raft_leader_changes_total"
	// RaftEntriesTotal counts log entries that this node proposed as leader.
	RaftEntriesTotal = "tandem_raft_entries_total"
	// RaftEntryCommandsTotal counts the commands in the log entries that this node proposed as leader.
	RaftEntryCommandsTotal = "tandem_raft_entry_commands_total"
	// RaftMutesTotal counts how often this node, as leader, stopped sending because its disk hung.
	RaftMutesTotal = "tandem_raft_mutes_total"
	// CommandsTotal counts commands that this node proposed, by result.
	CommandsTotal = "tandem_commands_total"
	// ClockAlarmsTotal counts how often this node's wall clock deviated from the median of the members' clocks.
	ClockAlarmsTotal = "tandem_clock_alarms_total"
	// ClusterRefusedTotal counts unauthorized connections and datagrams to the cluster port.
	ClusterRefusedTotal = "tandem_cluster_refused_total"
	// CertificateEnds is the expiry time of a certificate that this node presents or trusts, in seconds since 1970, by
	// name.
	CertificateEnds = "tandem_certificate_ends_seconds"
	// DiskStalledSeconds is how long the current write to the log has been hanging.
	DiskStalledSeconds = "tandem_disk_stalled_seconds"
	// GossipMembers is the number of nodes known to the gossip protocol, by state (alive or dead).
	GossipMembers = "tandem_gossip_members"

	// CDRSequence is the sequence number of the cluster's latest CDR.
	CDRSequence = "tandem_cdr_sequence"
	// CDRMissing is the number of CDRs up to CDRSequence that are still missing on this node.
	CDRMissing = "tandem_cdr_missing"
	// StatsBacklog is the number of CDRs and transfers that this node's reports do not include yet.
	StatsBacklog = "tandem_stats_backlog"
	// StatsRefusedTotal counts reports that were rejected because they would have had to read too many individual
	// records.
	StatsRefusedTotal = "tandem_stats_refused_total"
	// TransferSequence is the sequence number of the ledger's latest transfer.
	TransferSequence = "tandem_ledger_transfer_sequence"
	// TransferMissing is the number of transfers up to TransferSequence that are still missing on this node.
	TransferMissing = "tandem_ledger_transfer_missing"
	// SinkBacklog is the number of CDRs that are waiting for delivery to a sink.
	SinkBacklog = "tandem_sink_backlog"
	// SinkFailing is 1 while deliveries to a sink fail.
	SinkFailing = "tandem_sink_failing"
	// SinkDeliveredTotal counts the CDRs, events or SIP messages delivered to a sink.
	SinkDeliveredTotal = "tandem_sink_delivered_total"
	// SinkLostTotal counts the data that will never be delivered to a sink. Depending on the sink, it counts deleted
	// CDRs, gaps in the event stream or dropped SIP messages.
	SinkLostTotal = "tandem_sink_lost_total"
	// OutboxDepth is the number of call settlements that are waiting for a leader.
	OutboxDepth = "tandem_outbox_depth"
)

// metric describes one Prometheus metric.
type metric struct {
	name   string
	help   string
	kind   prometheus.ValueType
	labels []string
}

const (
	gauge   = prometheus.GaugeValue
	counter = prometheus.CounterValue
)

// all returns the descriptions of all metrics of this package, in the order of the name constants.
func all() []metric {
	return []metric{
		{BuildInfo, "1, with the version of the build and of Go.", gauge, []string{"version", "go"}},

		{Alarm, "1 for each thing that is wrong as this node sees it.", gauge, []string{"kind", "subject", "severity"}},
		{Alarms, "Alarms of the cluster that are not closed.", gauge, []string{"severity", "state"}},
		{AlarmMessagesFailing, "Messages about alarms whose last attempt has failed.", gauge, nil},
		{AlarmMessagesTotal, "Messages about alarms that were delivered, or dropped to make room.", counter, []string{"result"}},
		{AlarmSymptomsDroppedTotal, "Reports of symptoms for which the state had no room.", counter, nil},

		{CallsActive, "Calls that this node serves.", gauge, nil},
		{CallsPending, "INVITEs that wait for their first commit.", gauge, nil},
		{CallsTotal, "Calls, by what became of them.", counter, []string{"result"}},
		{CallEventsTotal, "What happened to calls on the way.", counter, []string{"event"}},
		{RefusedEarlyTotal, "Calls and packets refused before the log.", counter, []string{"reason"}},

		{CallsUnacknowledgedTotal, "Calls whose caller never acknowledged the answer.", counter, []string{"gateway"}},
		{HTTPRefusedTotal, "Connections to the API that were too many, of one source or in all.", counter, nil},
		{APILimitedTotal, "Requests refused for their size, their rate or a bound of the state.", counter, []string{"operation", "code"}},
		{SignInsRefusedTotal, "Sign-ins to the console that were wrong, locked out or too many.", counter, nil},

		{SIPRequestsTotal, "SIP requests.", counter, []string{"method", "dir"}},
		{SIPResponsesTotal, "SIP responses, by class of status.", counter, []string{"class", "dir"}},
		{SIPRetransmissionsTotal, "SIP messages that came or left again.", counter, []string{"dir"}},
		{SIPParseErrorsTotal, "Received SIP messages that were not taken.", counter, []string{"reason"}},
		{SIPRefusedTotal, "Well-formed SIP requests refused before call control.", counter, []string{"status"}},
		{SIPDroppedTotal, "SIP messages and connections that were dropped on purpose.", counter, []string{"reason"}},
		{SIPTimeoutsTotal, "SIP transactions without an end.", counter, []string{"missing"}},
		{SIPTransactionsActive, "SIP transactions alive.", gauge, []string{"role"}},
		{SIPConnections, "Open connections of SIP: TCP, TLS, WebSocket.", gauge, nil},

		{RTPSessionsActive, "Calls whose media is relayed here.", gauge, nil},
		{RTPPorts, "Media ports that cannot be given.", gauge, []string{"state"}},
		{RTPPacketsTotal, "Relayed packets, RTP and RTCP.", counter, nil},
		{RTPBytesTotal, "Relayed bytes of UDP payload.", counter, nil},
		{RTPDroppedTotal, "Packets that were not relayed.", counter, []string{"reason"}},

		{GatewayChannels, "Live calls of a gateway over the whole cluster.", gauge, []string{"gateway", "role"}},
		{GatewayUp, "0 while a routing gateway is disabled or out of service by its own wish.", gauge, []string{"gateway"}},
		{GatewayAnswers, "0 while a routing gateway does not answer OPTIONS from this node.", gauge, []string{"gateway"}},
		{GatewayRegistered, "0 while a routing gateway that wants us registered has refused.", gauge, []string{"gateway"}},
		{GatewayChecksTotal, "OPTIONS sent to gateways.", counter, []string{"result"}},
		{PhoneEventsTotal, "Registrations, authentications and probes of phones.", counter, []string{"event"}},

		{StateRecords, "Records of the state machine.", gauge, []string{"kind"}},
		{StateBoundUsage, "Used fraction of a limit of the state.", gauge, []string{"bound"}},
		{GatewayDemoted, "1 while a routing gateway is demoted or suspended for its quality.", gauge, []string{"gateway"}},
		{LookupsTotal, "Queries of lookups for ported and blocked numbers.", counter, []string{"lookup", "result"}},
		{StateIndex, "Log index of the state.", gauge, nil},
		{StateTime, "Log time, in seconds since 1970.", gauge, nil},
		{BlacklistEntries, "Entries of the dynamic blacklist.", gauge, nil},
		{BlacklistEvictedTotal, "Windows of the blacklist's counters dropped to keep within their bounds.", counter, nil},
		{ClusterCallsActive, "Live calls of the whole cluster.", gauge, nil},
		{HashMismatchTotal, "Checkpoints at which this node's state differed from another's, or from its own records.", counter, nil},
		{VerificationFailuresTotal, "New snapshots and backups that could not be restored, and snapshots that break an invariant.", counter, []string{"kind"}},

		{Serving, "1 while this node takes calls: the cluster knows it, and it holds its lease.", gauge, nil},
		{Draining, "1 while this node runs empty.", gauge, nil},
		{LeaseHeld, "1 while this node may speak to the outside.", gauge, nil},
		{LeaseLeftSeconds, "How long this node's lease lasts without a further answer.", gauge, nil},
		{LeasePingsTotal, "Pings of leases: sent by this node, answered or refused by it.", counter, []string{"result"}},
		{Addresses, "Service addresses on this node.", gauge, []string{"state"}},
		{TakeoverEventsTotal, "What happened to lives and addresses of nodes, as this node saw it.", counter, []string{"event"}},

		{RaftIsLeader, "1 on the leader.", gauge, nil},
		{RaftHasLeader, "1 while this node knows a leader.", gauge, nil},
		{RaftTerm, "Raft's term.", gauge, nil},
		{RaftCommitIndex, "Newest committed index that this node knows.", gauge, nil},
		{RaftAppliedIndex, "Newest index that this node has applied.", gauge, nil},
		{RaftSnapshotIndex, "Index of this node's newest snapshot.", gauge, nil},
		{RaftFollowerLag, "Entries that a peer is behind this node's commit index.", gauge, []string{"peer"}},
		{RaftLeaderChangesTotal, "Changes of leadership that this node saw.", counter, nil},
		{RaftEntriesTotal, "Log entries that this node proposed as leader.", counter, nil},
		{RaftEntryCommandsTotal, "Commands in the log entries that this node proposed as leader.", counter, nil},
		{RaftMutesTotal, "How often this leader fell silent because its disk hung.", counter, nil},
		{CommandsTotal, "Commands that this node proposed.", counter, []string{"result"}},
		{ClockAlarmsTotal, "How often this node's wall clock was off the median.", counter, nil},
		{ClusterRefusedTotal, "Connections and datagrams to the cluster port from who does not belong there.", counter, nil},
		{CertificateEnds, "When a certificate that this node shows or relies on ends, in seconds since 1970.", gauge, []string{"name"}},
		{DiskStalledSeconds, "How long a write to the log hangs.", gauge, nil},
		{GossipMembers, "Nodes that gossip knows.", gauge, []string{"state"}},

		{CDRSequence, "Sequence of the cluster's last CDR.", gauge, nil},
		{CDRMissing, "CDRs that this node still has to fill in.", gauge, nil},
		{StatsBacklog, "CDRs and transfers that this node's reports do not count yet.", gauge, nil},
		{StatsRefusedTotal, "Reports that would have had to count too many single records.", counter, nil},
		{TransferSequence, "Sequence of the ledger's last transfer.", gauge, nil},
		{TransferMissing, "Transfers that this node still has to fill in.", gauge, nil},
		{SinkBacklog, "CDRs that wait for a sink.", gauge, []string{"sink"}},
		{SinkFailing, "1 while a sink gets nothing.", gauge, []string{"sink"}},
		{SinkDeliveredTotal, "CDRs or events that the cluster has delivered to a sink, or SIP messages that this node has.", counter, []string{"sink"}},
		{SinkLostTotal, "CDRs deleted before their delivery, gaps in the events, or SIP messages that this node has dropped.", counter, []string{"sink"}},
		{OutboxDepth, "Settlements that wait for a leader.", gauge, nil},
	}
}
