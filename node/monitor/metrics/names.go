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
	// AlarmMessagesTotal counts alarm notifications that were delivered, or dropped to make room for newer
	// notifications.
	AlarmMessagesTotal = "tandem_alarm_messages_total"
	// AlarmSymptomsDroppedTotal counts the detected problems (symptoms) that were dropped because the replicated state
	// had no room for them.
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
	// TenantThrottledTotal counts the requests and commands that exceeded the budget of a tenant, by resource.
	TenantThrottledTotal = "tandem_tenant_throttled_total"
	// APILimitedTotal counts API requests that were rejected for exceeding a limit, by operation and error code.
	APILimitedTotal = "tandem_api_limited_total"
	// ProfilesTotal counts the profiles that the node has taken, by kind.
	ProfilesTotal = "tandem_profiles_total"
	// ClusterExportsTotal counts the exports of all data that the node has begun to write, by result.
	ClusterExportsTotal = "tandem_cluster_exports_total"
	// PanelRequestsTotal counts the requests to the VOS3000 web interface, by operation and result.
	PanelRequestsTotal = "tandem_panel_requests_total"
	// SignInsRefusedTotal counts rejected sign-in attempts of console users.
	SignInsRefusedTotal = "tandem_sign_ins_refused_total"
	// PaymentNoticesRejectedTotal counts the notices of payment providers that were rejected.
	PaymentNoticesRejectedTotal = "tandem_payment_notices_rejected_total"

	// TraceBytes is the size of the stored SIP and H.323 messages.
	TraceBytes = "tandem_trace_bytes"
	// TraceLostTotal counts the messages that were not stored, by reason.
	TraceLostTotal = "tandem_trace_lost_total"
	// TraceReadErrorsTotal counts the reads that found a damaged trace file.
	TraceReadErrorsTotal = "tandem_trace_read_errors_total"

	// H323Legs is the number of H.323 call legs on this node, including connections that have sent no Setup yet.
	H323Legs = "tandem_h323_legs"
	// H323MessagesTotal counts the packets on H.323 connections, by direction.
	H323MessagesTotal = "tandem_h323_messages_total"
	// H323ErrorsTotal counts the H.323 connections that were refused or closed, by reason.
	H323ErrorsTotal = "tandem_h323_errors_total"
	// H323FailoversTotal counts the H.323 call legs that this node has taken over, by result.
	H323FailoversTotal = "tandem_h323_failovers_total"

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
	// SIPBacklogTotal counts received SIP messages that had to wait because their address was moving, by result:
	// delivered (on this node), passed (to the new owner), expired or full.
	SIPBacklogTotal = "tandem_sip_backlog_total"
	// SIPDroppedTotal counts messages and connections that were dropped on purpose, by
	// reason.
	SIPDroppedTotal = "tandem_sip_dropped_total"
	// SIPLimitedTotal counts the messages and connections of known peers that a limit has dropped or rejected, by limit.
	SIPLimitedTotal = "tandem_sip_limited_total"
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
	// RTPKernelActive is 1 if the node relays RTP in the kernel, and 0 if it relays all RTP in user space.
	RTPKernelActive = "tandem_rtp_kernel_active"
	// RTPKernelSessions is the size of the kernel relay's table of sessions, by state: used or limit.
	RTPKernelSessions = "tandem_rtp_kernel_sessions"
	// RTPKernelPacketsTotal counts the part of RTPPacketsTotal that the kernel has forwarded.
	RTPKernelPacketsTotal = "tandem_rtp_kernel_packets_total"
	// TranscodingCalls is the number of calls for which this node transcodes or plays audio.
	TranscodingCalls = "tandem_transcoding_calls"
	// TranscodingCores is the node's CPU budget for transcoding, by state: used or limit.
	TranscodingCores = "tandem_transcoding_cores"
	// TranscodingRejectedTotal counts the call attempts that were skipped because the node had no CPU budget left for
	// transcoding.
	TranscodingRejectedTotal = "tandem_transcoding_rejected_total"

	// RecordingCalls is the number of calls that this node is recording.
	RecordingCalls = "tandem_recording_calls"
	// RecordingBytes is the size of the recordings on this node's disk.
	RecordingBytes = "tandem_recording_bytes"
	// RecordingCopyBytes is the size of this node's copies of other nodes' recordings.
	RecordingCopyBytes = "tandem_recording_copy_bytes"
	// RecordingSingleFiles is the number of finished recording files on this node of which no other node has a copy.
	RecordingSingleFiles = "tandem_recording_single_files"
	// RecordingUnsavedFiles is the number of finished recording files that this node could not add to the backup.
	RecordingUnsavedFiles = "tandem_recording_unsaved_files"
	// RecordingLostSecondsTotal counts the audio that was not recorded because the disk was slow or full.
	RecordingLostSecondsTotal = "tandem_recording_lost_seconds_total"
	// RecordingListeners is the number of recordings and live calls that this node is playing.
	RecordingListeners = "tandem_recording_listeners"
	// RecordingRejectedTotal counts the requests for audio that were rejected because of too many listeners.
	RecordingRejectedTotal = "tandem_recording_rejected_total"

	// GatewayChannels is the number of live calls of a gateway in the whole cluster, by gateway and role. Only the
	// first 1000 gateways of each role are included.
	GatewayChannels = "tandem_gateway_channels"
	// GatewayUp is 0 while a routing gateway is disabled or has asked us to back off, and 1 otherwise.
	GatewayUp = "tandem_gateway_up"
	// GatewayAnswers is 0 if none of a routing gateway's addresses responds to this node's OPTIONS requests, and 1
	// otherwise.
	GatewayAnswers = "tandem_gateway_answers"
	// GatewayRegistered is 1 while we are registered with a routing gateway that requires registration, and 0
	// otherwise.
	GatewayRegistered = "tandem_gateway_registered"
	// GatewayBound is 1 if a gateway with a dynamic address is registered with the switch.
	GatewayBound = "tandem_gateway_bound"
	// RASEventsTotal counts the H.323 RAS messages, registrations and admissions on this node, by event.
	RASEventsTotal = "tandem_ras_events_total"
	// GatewayChecksTotal counts OPTIONS health checks of gateways, by result.
	GatewayChecksTotal = "tandem_gateway_checks_total"
	// PhoneEventsTotal counts the registrations, authentications and probes of phones on this node, by event. The
	// counts include senders that only claim to be phones.
	PhoneEventsTotal = "tandem_phone_events_total"
	// RegistrationsReplacedTotal counts the cluster's SIP registrations that another device or IP address has replaced.
	RegistrationsReplacedTotal = "tandem_registrations_replaced_total"

	// StateRecords is the number of records in the state machine, by kind.
	StateRecords = "tandem_state_records"
	// StateBoundUsage is the used fraction of each size limit of the replicated state.
	StateBoundUsage = "tandem_state_bound_usage_ratio"
	// GatewayDemoted is 1 while a routing gateway is demoted or suspended for poor quality.
	GatewayDemoted = "tandem_gateway_demoted"
	// LookupsTotal counts queries for ported and blocked numbers. Its labels are the lookup and the result (answered,
	// cached, failed or overloaded).
	LookupsTotal = "tandem_lookups_total"
	// StirTotal counts the STIR/SHAKEN work of this node. Its labels are the action (sign, verify or download) and the
	// result.
	StirTotal = "tandem_stir_total"
	// StateIndex is the index of the last log entry applied to the state.
	StateIndex = "tandem_state_index"
	// StateTime is the time of the replicated state, as carried by the Raft log entries, in seconds since 1970.
	StateTime = "tandem_state_time_seconds"
	// BlacklistEntries is the number of entries in the dynamic blacklist.
	BlacklistEntries = "tandem_blacklist_entries"
	// BlacklistEvictedTotal is the number of per-number counters that the dynamic blacklist has discarded to stay
	// within its size limit.
	BlacklistEvictedTotal = "tandem_blacklist_evicted_windows_total"
	// ClusterCallsActive is the number of live calls in the whole cluster.
	ClusterCallsActive = "tandem_cluster_calls_active"
	// HashMismatchTotal counts checkpoints at which this node's state differed from another node's, and snapshots whose
	// records did not match the stored hash. Any value other than 0 warrants an alarm.
	HashMismatchTotal = "tandem_fsm_state_hash_mismatch_total"
	// VerificationFailuresTotal counts new snapshots and backups that could not be restored, snapshots that break an
	// invariant, and replayed log entries that differ from their first run, by kind.
	VerificationFailuresTotal = "tandem_verification_failures_total"
	// PanicsTotal counts the panics that this node has contained. Each is a bug in Tandem.
	PanicsTotal = "tandem_panics_total"

	// Serving is 1 while this node accepts calls. To accept calls, the node must have announced itself to the cluster
	// and must hold a lease.
	Serving = "tandem_serving"
	// DutyOff is 1 for each duty that the cluster leaves out, because it is a copy or has been replaced.
	DutyOff = "tandem_duty_off"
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
	// TakeoverEventsTotal counts the node failover events that this node has seen, by type of event. An event concerns
	// either a service address or a node's process.
	TakeoverEventsTotal = "tandem_takeover_events_total"

	// RaftIsLeader is 1 on the leader.
	RaftIsLeader = "tandem_raft_is_leader"
	// RaftHasLeader is 1 while this node knows a leader.
	RaftHasLeader = "tandem_raft_has_leader"
	// FeatureLevel is the feature level in force (kind "active"), and the highest that all nodes support ("possible").
	FeatureLevel = "tandem_feature_level"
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
	// RaftEntryBytesTotal counts the bytes of the log entries that this node proposed as leader.
	RaftEntryBytesTotal = "tandem_raft_entry_bytes_total"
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
	// MemberUp is 1 for each member that is up and 0 for each member that is down, by member, role (voter or non-voter)
	// and zone.
	MemberUp = "tandem_member_up"
	// VoterChangesTotal counts the changes of the cluster's list of voters.
	VoterChangesTotal = "tandem_voter_changes_total"

	// CDRSequence is the sequence number of the cluster's latest CDR.
	CDRSequence = "tandem_cdr_sequence"
	// HistoryBytes is the disk space that counts against the budget of the history.
	HistoryBytes = "tandem_history_bytes"
	// HistoryBudgetBytes is the disk space that the history may use on this node.
	HistoryBudgetBytes = "tandem_history_budget_bytes"
	// HistoryLeftSeconds is the time until the budget is used up, or -1 if that is not expected.
	HistoryLeftSeconds = "tandem_history_left_seconds"
	// HistoryOrders is the number of unfinished purges and erasures.
	HistoryOrders = "tandem_history_orders"
	// HistoryDamageTotal is the number of times that a damaged history file was found.
	HistoryDamageTotal = "tandem_history_damage_total"
	// HistoryRows is the number of CDRs, transfers and audit entries by their state.
	HistoryRows = "tandem_history_rows"
	// CDRMissing is the number of CDRs up to CDRSequence that are still missing on this node.
	CDRMissing = "tandem_cdr_missing"
	// WaiversDeniedTotal counts the calls that were charged in full because a waiver budget was used up.
	WaiversDeniedTotal = "tandem_waivers_denied_total"
	// ChargeRulesTotal counts the CDRs to which each rule of package talk has applied.
	ChargeRulesTotal = "tandem_charge_rules_total"
	// AudioVerdictsTotal counts the two directions of each answered call by the verdict about their audio.
	AudioVerdictsTotal = "tandem_audio_verdicts_total"
	// StatsBacklog is the number of CDRs and transfers that this node's reports do not include yet.
	StatsBacklog = "tandem_stats_backlog"
	// StatsRefusedTotal counts report requests that were rejected because they required scanning too many individual
	// records.
	StatsRefusedTotal = "tandem_stats_refused_total"
	// InvoicesTotal is the number of invoices and credit notes that the cluster has issued.
	InvoicesTotal = "tandem_invoices_issued_total"
	// InvoicesWaiting is the number of invoices that wait for a step: "mail", or "issue" after a failed attempt.
	InvoicesWaiting = "tandem_invoices_waiting"
	// RatingRunsTotal is the number of rating runs that were started, including reversals.
	RatingRunsTotal = "tandem_rating_runs_total"
	// RatingCallsLeft is the number of calls that the running rating run has yet to book.
	RatingCallsLeft = "tandem_rating_calls_left"
	// ScheduleDeliveriesTotal is the number of mails and files that a report schedule has delivered.
	ScheduleDeliveriesTotal = "tandem_schedule_deliveries_total"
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
	// BackupAge is the age of the newest moment that a continuous backup can restore. It is absent while there is none.
	BackupAge = "tandem_backup_age_seconds"
	// BackupDefectsTotal counts the gaps and damaged objects that the cluster has found in a continuous backup.
	BackupDefectsTotal = "tandem_backup_defects_total"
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
		{BuildInfo, "Always 1; the labels give the Tandem and Go versions.", gauge, []string{"version", "go"}},

		{Alarm, "1 for each problem that this node currently detects.", gauge, []string{"kind", "subject", "severity"}},
		{Alarms, "Alarms of the cluster that are not closed.", gauge, []string{"severity", "state"}},
		{AlarmMessagesFailing, "Alarm messages whose last delivery attempt failed.", gauge, nil},
		{AlarmMessagesTotal, "Alarm messages that were delivered, or dropped because the queue was full.", counter, []string{"result"}},
		{AlarmSymptomsDroppedTotal, "Symptom reports dropped because the limit on stored symptoms was reached.", counter, nil},

		{CallsActive, "Live calls on this node.", gauge, nil},
		{CallsPending, "INVITEs waiting for the cluster to admit or reject the call.", gauge, nil},
		{CallsTotal, "Calls, by result.", counter, []string{"result"}},
		{CallEventsTotal, "Events during calls, by type.", counter, []string{"event"}},
		{RefusedEarlyTotal, "Calls and packets that this node rejected without consulting the cluster.", counter, []string{"reason"}},

		{CallsUnacknowledgedTotal, "Calls whose caller never acknowledged the answer.", counter, []string{"gateway"}},
		{HTTPRefusedTotal, "API connections rejected by the per-source or total connection limit.", counter, nil},
		{TenantThrottledTotal, "Requests and commands that exceeded the budget of their tenant.", counter, []string{"resource"}},
		{APILimitedTotal, "API requests rejected by a size, rate or capacity limit.", counter, []string{"operation", "code"}},
		{ProfilesTotal, "CPU, heap and goroutine profiles that the node has taken.", counter, []string{"kind"}},
		{ClusterExportsTotal, "Exports of all data that the node has written or failed to write.", counter, []string{"result"}},
		{PanelRequestsTotal, "Requests of panels to the VOS3000 web interface.", counter, []string{"operation", "result"}},
		{SignInsRefusedTotal, "Console sign-ins rejected for wrong credentials, a lockout or the rate limit.", counter, nil},
		{PaymentNoticesRejectedTotal, "Notices of payment providers that had a wrong signature or could not be booked.", counter, nil},

		{TraceBytes, "Disk space used by stored SIP and H.323 messages.", gauge, nil},
		{TraceLostTotal, "SIP and H.323 messages that were not stored on disk.", counter, []string{"reason"}},
		{TraceReadErrorsTotal, "Reads that found a damaged trace file.", counter, nil},

		{H323Legs, "H.323 call legs on this node, including connections that have sent no Setup yet.", gauge, nil},
		{H323MessagesTotal, "H.323 messages on call signalling and H.245 connections.", counter, []string{"direction"}},
		{H323ErrorsTotal, "H.323 connections that were refused or closed because of malformed input, a limit or a timeout.", counter, []string{"reason"}},
		{H323FailoversTotal, "H.323 call legs of another node that this node has resumed, or has lost because their connections could not move.", counter, []string{"result"}},
		{SIPRequestsTotal, "SIP requests, by method and direction.", counter, []string{"method", "dir"}},
		{SIPResponsesTotal, "SIP responses, by status class and direction.", counter, []string{"class", "dir"}},
		{SIPRetransmissionsTotal, "SIP retransmissions, by direction.", counter, []string{"dir"}},
		{SIPParseErrorsTotal, "Received SIP messages that could not be parsed or were invalid.", counter, []string{"reason"}},
		{SIPRefusedTotal, "Well-formed SIP requests rejected before they reached call control.", counter, []string{"status"}},
		{SIPBacklogTotal, "Received SIP messages that had to wait during an address move or a failover, by result.", counter, []string{"result"}},
		{SIPDroppedTotal, "SIP messages and connections that were dropped deliberately, by reason.", counter, []string{"reason"}},
		{SIPLimitedTotal, "Messages and connections of known peers that a limit has dropped or rejected.", counter, []string{"limit"}},
		{SIPTimeoutsTotal, "SIP transactions that timed out, by the message that was missing.", counter, []string{"missing"}},
		{SIPTransactionsActive, "Active SIP transactions.", gauge, []string{"role"}},
		{SIPConnections, "Open SIP connections over TCP, TLS and WebSocket.", gauge, nil},

		{RTPSessionsActive, "Calls whose media this node relays.", gauge, nil},
		{RTPPorts, "Media ports that are not available for new calls, by state.", gauge, []string{"state"}},
		{RTPPacketsTotal, "Relayed packets, RTP and RTCP.", counter, nil},
		{RTPBytesTotal, "Relayed bytes of UDP payload.", counter, nil},
		{RTPDroppedTotal, "Packets that were not relayed.", counter, []string{"reason"}},
		{RTPKernelActive, "1 if this node relays RTP in the kernel, 0 if it relays all RTP in user space.", gauge, nil},
		{RTPKernelSessions, "Media sessions in the kernel relay: the number in use, and the limit.", gauge, []string{"state"}},
		{RTPKernelPacketsTotal, "Relayed packets that the kernel has forwarded.", counter, nil},
		{TranscodingCalls, "Calls for which this node transcodes or plays audio.", gauge, nil},
		{TranscodingCores, "CPU budget for transcoding in cores: the part in use, and the limit.", gauge, []string{"state"}},
		{TranscodingRejectedTotal, "Call attempts that were not made because the CPU budget for transcoding was used up.", counter, nil},
		{RecordingCalls, "Calls that this node is recording.", gauge, nil},
		{RecordingBytes, "Size of the recordings on this node's disk.", gauge, nil},
		{RecordingCopyBytes, "Size of this node's copies of other nodes' recordings.", gauge, nil},
		{RecordingSingleFiles, "Finished recording files on this node of which no other node has a copy.", gauge, nil},
		{RecordingUnsavedFiles, "Finished recording files that this node could not add to the continuous backup.", gauge, nil},
		{RecordingLostSecondsTotal, "Audio that was not recorded because the disk was slow or full.", counter, nil},
		{RecordingListeners, "Recordings and live calls that this node is playing.", gauge, nil},
		{RecordingRejectedTotal, "Requests for audio that were rejected because of too many listeners.", counter, nil},

		{GatewayChannels, "Live calls of a gateway in the whole cluster.", gauge, []string{"gateway", "role"}},
		{GatewayUp, "0 while a routing gateway is disabled or has asked for a pause with Retry-After, otherwise 1.", gauge, []string{"gateway"}},
		{GatewayAnswers, "0 while a routing gateway does not answer OPTIONS from this node, otherwise 1.", gauge, []string{"gateway"}},
		{GatewayRegistered, "0 while a routing gateway rejects our registration, otherwise 1.", gauge, []string{"gateway"}},
		{GatewayBound, "1 if the gateway, which has a dynamic address or a user name, is registered with the switch.", gauge, []string{"gateway", "role"}},
		{RASEventsTotal, "H.323 RAS messages, registrations and admissions.", counter, []string{"event"}},
		{GatewayChecksTotal, "OPTIONS sent to gateways.", counter, []string{"result"}},
		{PhoneEventsTotal, "Registrations, authentications and probes of phones.", counter, []string{"event"}},
		{RegistrationsReplacedTotal, "SIP registrations in the cluster that another device or IP address has replaced.", counter, nil},

		{StateRecords, "Records in the replicated state, by kind.", gauge, []string{"kind"}},
		{StateBoundUsage, "Used fraction of each capacity limit of the replicated state, from 0 to 1.", gauge, []string{"bound"}},
		{GatewayDemoted, "1 while a routing gateway is demoted or suspended for its quality.", gauge, []string{"gateway"}},
		{LookupsTotal, "Lookup queries for ported and blocked numbers.", counter, []string{"lookup", "result"}},
		{StirTotal, "STIR/SHAKEN signatures made, signatures checked and certificates downloaded.", counter, []string{"action", "result"}},
		{StateIndex, "Log index of the last entry applied to the state.", gauge, nil},
		{StateTime, "The cluster's time, in seconds since 1970.", gauge, nil},
		{BlacklistEntries, "Entries of the dynamic blacklist.", gauge, nil},
		{BlacklistEvictedTotal, "Counters of the dynamic blacklist that were evicted to limit memory use.", counter, nil},
		{ClusterCallsActive, "Live calls of the whole cluster.", gauge, nil},
		{HashMismatchTotal, "State hash comparisons in which this node differed from another node or from its own records.", counter, nil},
		{VerificationFailuresTotal, "New snapshots and backups that could not be restored, snapshots that failed a consistency check, and replays that differed from their first run.", counter, []string{"kind"}},
		{PanicsTotal, "Internal errors that ended one command, call, connection or background job.", counter, nil},

		{Serving, "1 while this node takes calls: it has joined the cluster and holds its lease.", gauge, nil},
		{DutyOff, "1 while the cluster leaves out a duty, because it is a copy or has been replaced.", gauge, []string{"duty"}},
		{Draining, "1 while this node is draining.", gauge, nil},
		{LeaseHeld, "1 while this node holds its lease, which it needs to send SIP and RTP.", gauge, nil},
		{LeaseLeftSeconds, "Seconds until this node's lease expires unless it is renewed.", gauge, nil},
		{LeasePingsTotal, "Lease pings that this node sent, answered or refused.", counter, []string{"result"}},
		{Addresses, "Service addresses on this node.", gauge, []string{"state"}},
		{TakeoverEventsTotal, "Node failover events that this node observed, by type.", counter, []string{"event"}},

		{RaftIsLeader, "1 if this node is the Raft leader.", gauge, nil},
		{RaftHasLeader, "1 while this node knows a leader.", gauge, nil},
		{FeatureLevel, "Feature level that is active, and the highest level that all nodes support.", gauge, []string{"kind"}},
		{RaftTerm, "Current Raft term.", gauge, nil},
		{RaftCommitIndex, "Highest committed log index that this node knows.", gauge, nil},
		{RaftAppliedIndex, "Highest log index that this node has applied.", gauge, nil},
		{RaftSnapshotIndex, "Index of this node's newest snapshot.", gauge, nil},
		{RaftFollowerLag, "Log entries by which a peer is behind this node's commit index.", gauge, []string{"peer"}},
		{RaftLeaderChangesTotal, "Leader changes that this node observed.", counter, nil},
		{RaftEntriesTotal, "Log entries that this node proposed as leader.", counter, nil},
		{RaftEntryCommandsTotal, "Commands in the log entries that this node proposed as leader.", counter, nil},
		{RaftEntryBytesTotal, "Compressed size of the log entries that this node proposed as leader.", counter, nil},
		{RaftMutesTotal, "Times that this node, as leader, stopped sending because its disk hung.", counter, nil},
		{CommandsTotal, "Commands that this node proposed.", counter, []string{"result"}},
		{ClockAlarmsTotal, "Times that this node's clock differed too much from the median of all nodes.", counter, nil},
		{ClusterRefusedTotal, "Connections and datagrams to the cluster port that were rejected as unauthorized.", counter, nil},
		{CertificateEnds, "Expiry time of each certificate that this node presents or trusts, in seconds since 1970.", gauge, []string{"name"}},
		{DiskStalledSeconds, "Seconds for which the current write to the Raft log has been blocked.", gauge, nil},
		{GossipMembers, "Nodes known through gossip, by state.", gauge, []string{"state"}},
		{MemberUp, "1 if a member is up, and 0 if it is down.", gauge, []string{"member", "role", "zone"}},
		{VoterChangesTotal, "Changes of the cluster's list of voters.", counter, nil},

		{CDRSequence, "Number of the cluster's last CDR.", gauge, nil},
		{HistoryBytes, "Disk space that counts against the budget of the history.", gauge, nil},
		{HistoryBudgetBytes, "Disk space that the history may use on this node.", gauge, nil},
		{HistoryLeftSeconds, "Time until the budget is used up, or -1 if that is not expected.", gauge, nil},
		{HistoryOrders, "Number of unfinished purges and erasures.", gauge, nil},
		{HistoryDamageTotal, "Number of times that a damaged history file was found.", counter, nil},
		{HistoryRows, "Number of CDRs, transfers and audit entries by their state.", gauge, []string{"table", "state"}},
		{CDRMissing, "CDRs that this node still has to fetch from other nodes.", gauge, nil},
		{WaiversDeniedTotal, "Calls in the cluster that were charged in full because a waiver budget was used up.", counter, nil},
		{ChargeRulesTotal, "CDRs in the cluster by the rules that decided their talk time. A CDR can have no rule or several.", counter, []string{"rule"}},
		{AudioVerdictsTotal, "Directions of the answered calls in the cluster, by the verdict about their audio and the side at fault. Each call has two.", counter, []string{"verdict", "fault"}},
		{StatsBacklog, "CDRs and transfers that this node's reports do not include yet.", gauge, nil},
		{StatsRefusedTotal, "Reports rejected because they would have had to read too many CDRs.", counter, nil},
		{InvoicesTotal, "Invoices and credit notes that the cluster has issued.", counter, nil},
		{InvoicesWaiting, "Invoices that wait to be mailed, or to be issued after a failed attempt.", gauge, []string{"step"}},
		{RatingRunsTotal, "Rating runs that were started, including reversals.", counter, nil},
		{RatingCallsLeft, "Calls that the running rating run has yet to book.", gauge, nil},
		{ScheduleDeliveriesTotal, "Mails and files that a report schedule has delivered.", counter, []string{"schedule"}},
		{TransferSequence, "Number of the ledger's last transfer.", gauge, nil},
		{TransferMissing, "Transfers that this node still has to fetch from other nodes.", gauge, nil},
		{SinkBacklog, "CDRs waiting for delivery to a sink.", gauge, []string{"sink"}},
		{SinkFailing, "1 while delivery to a sink is failing.", gauge, []string{"sink"}},
		{SinkDeliveredTotal, "CDRs or events that the cluster has delivered to a sink, or SIP messages that this node has delivered.", counter, []string{"sink"}},
		{SinkLostTotal, "CDRs deleted before their delivery, gaps in the events, or SIP messages that this node has dropped.", counter, []string{"sink"}},
		{BackupAge, "Age of the newest moment that a continuous backup can restore.", gauge, []string{"sink"}},
		{BackupDefectsTotal, "Gaps and damaged objects that the verification of a continuous backup has found.", counter, []string{"sink"}},
		{OutboxDepth, "Ended calls waiting for a leader so that they can be settled.", gauge, nil},
	}
}
