// Package export writes and reads exports: all of an operator's data at one moment, in open formats that every later
// release can import. The manual page export-files describes the format.
//
// An export is a ZIP file or a directory with a [Manifest], one JSON Lines file for each kind of record, and the history
// as Parquet files. The lines are derived from the settings and the Go types of the records, so no record is described
// here. The package only says which kinds and fields are left out, and which are secret.
//
// [Write] converts a snapshot to an export, and [Read] converts an export to a checked snapshot. The package never
// changes a node's data; package recovery starts a cluster from the result.
package export

import (
	"bytes"
	"encoding/json"
	"net"
	"strings"
	"time"
)

// Format is the version of the format. Files and fields can be added without changing it.
const Format = 1

const manifestFile = "manifest.json"

// Manifest describes an export. A manifest without Files belongs to files that a person has written.
type Manifest struct {
	Format int       `json:"format"`
	Level  uint16    `json:"level,omitzero"` // feature level of the records
	At     time.Time `json:"at,omitzero"`    // log time of the exported moment
	Index  uint64    `json:"index,omitzero"` // log index of that moment
	Source Origin    `json:"source,omitzero"`
	// Calls is the number of calls that were in progress. The export has neither their reservations nor their charges.
	Calls    int             `json:"calls_in_progress"`
	Warnings []string        `json:"warnings,omitzero"`
	Secrets  Derivation      `json:"secrets,omitzero"`
	HashKey  string          `json:"hash_key,omitzero"` // encrypted; the hashes of PINs and the chain of CDRs depend on it
	Cluster  json.RawMessage `json:"cluster,omitzero"`  // the counters of the state's header
	Files    []File          `json:"files,omitzero"`
}

// Origin identifies the cluster and the node that wrote an export.
type Origin struct {
	Cluster    string `json:"cluster"`
	Generation uint32 `json:"generation"`
	Node       string `json:"node"`
	Version    string `json:"version"`
}

// File describes one file of an export.
type File struct {
	Name   string `json:"name"`
	Rows   uint64 `json:"rows"` // 0 for a sound or a font
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"`
}

// Rows returns the number of rows in the files whose names begin with a prefix.
func (m *Manifest) Rows(prefix string) (n uint64) {
	for _, f := range m.Files {
		if strings.HasPrefix(f.Name, prefix) {
			n += f.Rows
		}
	}
	return n
}

// Image holds a snapshot in memory. Unlike a [bytes.Buffer], it never copies its content to grow, and reading frees it.
type Image struct {
	net.Buffers
	size uint64
}

// Write implements [io.Writer].
func (m *Image) Write(p []byte) (int, error) {
	m.Buffers, m.size = append(m.Buffers, bytes.Clone(p)), m.size+uint64(len(p))
	return len(p), nil
}
