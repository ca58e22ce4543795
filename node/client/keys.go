package client

import "context"

// NodeKeys identifies the keys and certificates that a node uses, newest first. A key cannot be derived from its
// identifier.
type NodeKeys struct {
	Node        string   `json:"node"`
	Authorities []string `json:"authorities" nullable:"false" doc:"Certificates of the cluster's CA that it trusts"`
	Certificate string   `json:"certificate" doc:"Its own"`
	Names       []string `json:"names" nullable:"false" doc:"Addresses and host names in its certificate"`
	Gossip      []string `json:"gossip" nullable:"false" doc:"Gossip keys"`
	Cluster     []string `json:"cluster" nullable:"false" doc:"The cluster's keys"`
	Stale       int      `json:"stale" doc:"Secrets in the state that an older key than the first has sealed"`
}

// KeyFiles holds new contents for files in a node's pki directory, by file name.
type KeyFiles struct {
	Files map[string]string `json:"files" doc:"New contents by name: ca.pem, node.pem, node.key, gossip.key, cluster.key, names.key"`
}

// NodeKeys returns the identifiers of the keys and certificates that a node uses.
func (c *Client) NodeKeys(ctx context.Context, node string) (k NodeKeys, r Receipt, err error) {
	r, err = c.get(ctx, path("nodes", node, "keys"), nil, &k)
	return k, r, err
}

// PutNodeKeys makes a node use new keys from now on. The request is rejected if the keys and certificates are not
// consistent with each other.
func (c *Client) PutNodeKeys(ctx context.Context, node string, files KeyFiles) (k NodeKeys, r Receipt, err error) {
	r, err = c.put(ctx, path("nodes", node, "keys"), files, &k)
	return k, r, err
}
