package client

import "context"

// NodeKeys identifies the keys and certificates that a node uses, newest first. A key cannot be derived from its
// identifier.
type NodeKeys struct {
	Node        string   `json:"node" doc:"Name of the node"`
	Authorities []string `json:"authorities" nullable:"false" doc:"Cluster CA certificates that the node trusts"`
	Certificate string   `json:"certificate" doc:"The node's own certificate"`
	Names       []string `json:"names" nullable:"false" doc:"IP addresses and host names in the node's certificate"`
	Gossip      []string `json:"gossip" nullable:"false" doc:"Gossip keys"`
	Cluster     []string `json:"cluster" nullable:"false" doc:"The cluster's keys"`
	Stale       int      `json:"stale" doc:"Number of stored secrets that are still encrypted with an older cluster key"`
}

// KeyFiles holds new contents for files in a node's pki directory, by file name.
type KeyFiles struct {
	Files map[string]string `json:"files" doc:"New file contents by file name: ca.pem, node.pem, node.key, gossip.key, cluster.key or names.key"`
}

// NodeKeys returns the identifiers of the keys and certificates that a node uses.
func (c Cluster) NodeKeys(ctx context.Context, node string) (k NodeKeys, r Receipt, err error) {
	r, err = c.get(ctx, path("nodes", node, "keys"), nil, &k)
	return k, r, err
}

// PutNodeKeys makes a node use new keys from now on. The request is rejected if the keys and certificates are not
// consistent with each other.
func (c Cluster) PutNodeKeys(ctx context.Context, node string, files KeyFiles) (k NodeKeys, r Receipt, err error) {
	r, err = c.put(ctx, path("nodes", node, "keys"), files, &k)
	return k, r, err
}
