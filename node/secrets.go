package node

import (
	"context"
	"encoding/hex"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/table"
	"tandem/fsm/voicemail"
	"tandem/node/data/replica"
)

// The sizes in bytes of unencrypted MD5 and SHA-256 digests. An encrypted digest is longer, so the size tells whether a
// stored digest is encrypted.
const (
	md5Size    = 16
	sha256Size = 32
)

// openDigest decrypts the HA1 digest that verifies the authentication responses of a phone or a customer.
func (n *Node) openDigest(owner string, sealed []byte) (ha1 []byte, ok bool) {
	if len(sealed) == md5Size || len(sealed) == sha256Size {
		return sealed, true // the digest was stored unencrypted
	}
	secret, err := n.vault.Open(owner, string(sealed))
	if err != nil {
		n.log.Error("cannot decrypt a password digest", "owner", owner, "err", err)
		return nil, false
	}
	return []byte(secret), true
}

// vaultPurpose is the label from which the vault's keys are derived.
const vaultPurpose = "passwords towards gateways"

// keys returns the cluster's keys, the newest one first.
func (n *Node) keys() [][]byte { return *n.keyring.Load() }

// resealEvery is how often the leader looks for secrets that are encrypted with an older cluster key.
const resealEvery = 10 * time.Second

// reseal re-encrypts the secrets in the state with the newest key after a key rotation.
func (n *Node) reseal(ctx context.Context) {
	if len(n.keys()) < 2 || !n.Serving() || !n.replica.InCharge(n.cluster.Status()) {
		return
	}
	for stale := n.staleSecrets(fsm.MaxResealed); len(stale) > 0 && ctx.Err() == nil; stale = n.staleSecrets(fsm.MaxResealed) {
		r, err := n.proposer.Propose(ctx, cluster.PriorityStart, "", &fsm.Reseal{Secrets: stale})
		if err != nil || r.Code != core.OK {
			n.log.Warn("re-encrypting secrets failed", "code", r.Code, "detail", r.Detail, "err", err)
			break
		}
		n.log.Info("secrets re-encrypted with the new key", "count", r.Count)
	}
}

// staleSecrets returns the secrets that are encrypted with an older key, each with its re-encrypted form. The argument
// is the maximum number of secrets to return.
func (n *Node) staleSecrets(most int) (stale []fsm.Resealed) {
	look := func(ownerKind fsm.SecretOwner, id, owner, sealed string) {
		if len(stale) >= most || sealed == "" {
			return
		}
		if again, old := n.vault.Reseal(owner, sealed); old {
			stale = append(stale, fsm.Resealed{SecretOwner: ownerKind, ID: id, Old: sealed, New: again})
		}
	}
	for after := ""; len(stale) < most; {
		var page []directory.Phone
		n.replica.View(func(s *fsm.State) { page = s.Directory.Phones(after, table.MaxPage) })
		for _, p := range page {
			for _, k := range p.Secrets {
				look(fsm.SecretOfPhone, p.Number, "phone "+p.Number, string(k.HA1))
			}
			after = p.Number
		}
		if len(page) < table.MaxPage {
			break
		}
	}
	var mappings []directory.MappingGateway
	var routings []directory.RoutingGateway
	n.replica.View(func(s *fsm.State) {
		mappings, routings = replica.All(s.Directory.MappingGateways, gatewayID), replica.All(s.Directory.RoutingGateways, routeID)
	})
	var users []access.User
	n.replica.View(func(s *fsm.State) { users = replica.All(s.Access.Users, func(u access.User) string { return u.ID }) })
	for _, u := range users {
		look(fsm.SecretOfUser, u.ID, "user "+u.ID, u.TOTP)
	}
	for _, g := range mappings {
		look(fsm.SecretOfMapping, g.ID, "customer "+g.ID, g.Access.SHA256)
		look(fsm.SecretOfMapping, g.ID, "customer "+g.ID, g.Access.MD5)
		look(fsm.SecretOfMapping, g.ID, "customer "+g.ID, g.Access.Password)
	}
	for _, g := range routings {
		look(fsm.SecretOfRouting, g.ID, g.ID, g.Login.Password)
	}
	n.View(func(s *fsm.State) {
		s.Voicemail.Keys(func(call core.CallID, key string) {
			look(fsm.SecretOfVoicemail, hex.EncodeToString(call[:]), voicemail.Owner(call), key)
		})
	})
	var records []core.SecretRecord
	n.View(func(s *fsm.State) { records = s.SecretRecords() })
	for _, r := range records {
		owner, secrets := core.SecretsOf(r)
		for _, sealed := range secrets {
			if again, old := n.vault.Reseal(owner, *sealed); old && len(stale) < most {
				stale = append(stale, fsm.Resealed{SecretOwner: fsm.SecretOfRecord, Entity: r.Subject().Kind, ID: r.Subject().ID, Old: *sealed, New: again})
			}
		}
	}
	return stale
}
