package client

import (
	"context"
	"net/http"
	"strconv"
)

// Host holds the resource usage of the machine that a node runs on. All sizes are in bytes.
type Host struct {
	Node          string      `json:"node" doc:"Name of the node"`
	Error         string      `json:"error,omitempty" doc:"Why the node did not answer. The other fields are then zero."`
	Cores         int         `json:"cores" doc:"Number of CPU cores"`
	Memory        uint64      `json:"memory" doc:"Memory of the machine, in bytes"`
	ProcessMemory uint64      `json:"process_memory" doc:"Resident memory of the node's process, in bytes"`
	Disk          uint64      `json:"disk" doc:"Size of the file system of the data directory, in bytes"`
	DiskFree      uint64      `json:"disk_free" doc:"Free bytes on that file system"`
	Relay         Relay       `json:"rtp_relay,omitzero" doc:"Where the node relays RTP. Absent for a witness."`
	Now           Usage       `json:"now" doc:"The last 10 seconds"`
	Stored        StoredBytes `json:"stored" doc:"Sizes of the parts of the data directory"`
	History       []Usage     `json:"history,omitempty" nullable:"false" doc:"Oldest first. Steps in which the node was down are left out."`
}

// The modes of a node's RTP relay.
const (
	RelayKernel    = "kernel"
	RelayUserSpace = "user-space"
)

// Relay describes whether a node relays RTP in the kernel or in user space.
type Relay struct {
	Mode   string `json:"mode" enum:"kernel,user-space" doc:"Where RTP is relayed. In the mode kernel, calls that need processing are still relayed in user space"`
	Reason string `json:"reason,omitempty" doc:"Why the node does not relay in the kernel"`
}

// String describes the mode and its reason, as in "RTP is relayed in the kernel".
func (r Relay) String() string {
	if r.Mode == RelayKernel {
		return "RTP is relayed in the kernel"
	}
	return "RTP is relayed in user space: " + r.Reason
}

// Usage is the average resource usage of a host during a period.
type Usage struct {
	From          Time    `json:"from" doc:"Start of the period"`
	CPU           float64 `json:"cpu" doc:"Percentage of all cores that was busy"`
	Memory        float64 `json:"memory" doc:"Percentage of the memory that was not available"`
	Disk          float64 `json:"disk" doc:"Percentage of the disk that was not free"`
	CommitLatency Seconds `json:"commit_latency,omitzero" doc:"Time that the node's commands took to be committed. Absent if there were none."`
}

// StoredBytes holds the sizes of the parts of a node's data directory.
type StoredBytes struct {
	CDRs       uint64 `json:"cdrs" doc:"CDRs and ledger transfers"`
	Statistics uint64 `json:"statistics" doc:"Statistics for reports and charts"`
	Audit      uint64 `json:"audit" doc:"The audit trail"`
	State      uint64 `json:"state" doc:"Raft's log and snapshots"`
	Other      uint64 `json:"other" doc:"All other files"`
}

// HostQuery selects the period and resolution of the resource usage history that [Cluster.Hosts] returns.
type HostQuery struct {
	Minutes int    `query:"minutes" minimum:"0" maximum:"2635200" doc:"Length of the history; 0: no history. Nodes keep 31 days."`
	Step    int    `query:"step" minimum:"1" maximum:"1440" default:"1" doc:"Minutes that each item of the history averages"`
	To      string `query:"to" format:"date-time" doc:"End of the history; absent: now"`
}

// Hosts returns the resource usage of all nodes, ordered by name.
func (c Cluster) Hosts(ctx context.Context, q HostQuery) (List[Host], error) {
	v := Page{}.values()
	v.set("minutes", strconv.Itoa(q.Minutes))
	v.set("step", strconv.Itoa(max(q.Step, 1)))
	v.set("to", q.To)
	return fetch[Host](ctx, c, "/hosts", v)
}

// Metrics returns the metrics of the queried node in the Prometheus text format.
func (c Cluster) Metrics(ctx context.Context) ([]byte, error) {
	text, _, err := c.send(ctx, request{method: http.MethodGet, path: pathMetrics, accept: "text/plain"})
	return text, err
}
