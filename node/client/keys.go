package client

import "context"

// NodeKeys names the keys and certificates that a node uses, the newest ones first. None
// can be made of its name.
type NodeKeys struct {
	Node        string   `json:"node"`
	Authorities []string `json:"authorities" nullable:"false" doc:"Certificates of the cluster's CA that it trusts"`
	Certificate string   `json:"certificate" doc:"Its own"`
	Names       []string `json:"names" nullable:"false" doc:"Addresses and host names in its certificate"`
	Gossip      []string `json:"gossip" nullable:"false" doc:"Gossip keys"`
	Cluster     []string `json:"cluster" nullable:"false" doc:"The cluster's keys"`
	Stale       int      `json:"stale" doc:"Secrets in the state that an older key than the first has sealed"`
}

// KeyFiles are new contents of files below the pki directory of a node, by name.
type KeyFiles struct {
	Files map[string]string `json:"files" doc:"New contents by name: ca.pem, node.pem, node.key, gossip.key, cluster.key, names.key"`
}

// NodeKeys returns which keys a node uses.
func (c *Client) NodeKeys(ctx context.Context, node string) (k NodeKeys, r Receipt, err error) {
	r, err = c.get(ctx, path("nodes", node, "keys"), nil, &k)
	return k, r, err
}

// PutNodeKeys has a node use other keys from now on. All that do not fit together are refused.
func (c *Client) PutNodeKeys(ctx context.Context, node string, files KeyFiles) (k NodeKeys, r Receipt, err error) {
	r, err = c.put(ctx, path("nodes", node, "keys"), files, &k)
	return k, r, err
}
