// Package secrets holds the cluster's encryption keys on a node, and re-encrypts the secrets in the replicated state
// after a key rotation. It never reads or writes a key file.
//
// Pass new keys to [Keeper.Use]. The node in charge of cluster-wide tasks calls [Keeper.Reseal] every [ResealEvery].
package secrets

import (
	"context"
	"encoding/hex"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/table"
	"tandem/fsm/voicemail"
	"tandem/node/data/replica"
	"tandem/node/host/datadir"
	"tandem/node/host/vault"
)

// Config holds the dependencies of a [Keeper]. All fields are required.
type Config struct {
	State   replica.Viewer
	Propose func(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error)
	// InCharge reports whether this node is serving, and runs the cluster-wide tasks.
	InCharge func() bool
	Logger   *slog.Logger
}

// Keeper holds the cluster's keys, and the vault whose keys are derived from them. It is safe for concurrent use.
type Keeper struct {
	Vault *vault.Vault // encrypts the passwords in the state

	cfg  Config
	keys atomic.Pointer[[][]byte]
}

// vaultPurpose is the label from which the vault's keys are derived.
const vaultPurpose = "passwords towards gateways"

// New returns a Keeper with the given keys, the newest one first.
func New(cfg Config, keys [][]byte) (*Keeper, error) {
	k := &Keeper{Vault: new(vault.Vault), cfg: cfg}
	return k, k.Use(keys)
}

// NewVault returns the vault of a cluster with the given keys, the newest one first.
func NewVault(keys [][]byte) (*vault.Vault, error) {
	return vault.New(datadir.DeriveAll(keys, vaultPurpose)...)
}

// Use replaces the keys. The first key encrypts, and any of the keys can decrypt.
func (k *Keeper) Use(keys [][]byte) error {
	if err := k.Vault.Use(datadir.DeriveAll(keys, vaultPurpose)...); err != nil {
		return err
	}
	k.keys.Store(&keys)
	return nil
}

// Keys returns the cluster's keys, the newest one first.
func (k *Keeper) Keys() [][]byte { return *k.keys.Load() }

// The sizes in bytes of unencrypted MD5 and SHA-256 digests. An encrypted digest is longer, so the size tells whether a
// stored digest is encrypted.
const (
	md5Size    = 16
	sha256Size = 32
)

// IsPlainDigest reports whether a stored digest is not encrypted.
func IsPlainDigest(stored []byte) bool { return len(stored) == md5Size || len(stored) == sha256Size }

// OpenDigest decrypts the HA1 digest that verifies the authentication responses of a phone or a customer.
func (k *Keeper) OpenDigest(owner string, sealed []byte) (ha1 []byte, ok bool) {
	if IsPlainDigest(sealed) {
		return sealed, true
	}
	secret, err := k.Vault.Open(owner, string(sealed))
	if err != nil {
		k.cfg.Logger.Error("cannot decrypt a password digest", "owner", owner, "err", err)
		return nil, false
	}
	return []byte(secret), true
}

// ResealEvery is how often the leader looks for secrets that are encrypted with an older cluster key.
const ResealEvery = 10 * time.Second

// Reseal re-encrypts the secrets in the state with the newest key after a key rotation.
func (k *Keeper) Reseal(ctx context.Context) {
	if len(k.Keys()) < 2 || !k.cfg.InCharge() {
		return
	}
	for stale := k.Stale(fsm.MaxResealed); len(stale) > 0 && ctx.Err() == nil; stale = k.Stale(fsm.MaxResealed) {
		r, err := k.cfg.Propose(ctx, cluster.PriorityStart, "", &fsm.Reseal{Secrets: stale})
		if err != nil || r.Code != core.OK {
			k.cfg.Logger.Warn("re-encrypting secrets failed", "code", r.Code, "detail", r.Detail, "err", err)
			break
		}
		k.cfg.Logger.Info("secrets re-encrypted with the new key", "count", r.Count)
	}
}

// Stale returns the secrets that are encrypted with an older key, each with its re-encrypted form. The argument
// is the maximum number of secrets to return.
func (k *Keeper) Stale(most int) (stale []fsm.Resealed) {
	look := func(ownerKind fsm.SecretOwner, id, owner, sealed string) {
		if len(stale) >= most || sealed == "" {
			return
		}
		if again, old := k.Vault.Reseal(owner, sealed); old {
			stale = append(stale, fsm.Resealed{SecretOwner: ownerKind, ID: id, Old: sealed, New: again})
		}
	}
	lookAt := func(ownerKind fsm.SecretOwner, id string, record any) {
		Convert(record, func(owner, sealed string) string {
			look(ownerKind, id, owner, sealed)
			return sealed
		})
	}
	for after := ""; len(stale) < most; {
		var page []directory.Phone
		k.cfg.State.View(func(s *fsm.State) { page = s.Directory.Phones(after, table.MaxPage) })
		for i := range page {
			after = page[i].Number
			lookAt(fsm.SecretOfPhone, after, &page[i])
		}
		if len(page) < table.MaxPage {
			break
		}
	}
	mappings := replica.Pages(k.cfg.State, func(s *fsm.State, after string, limit int) []directory.MappingGateway {
		return s.Directory.MappingGateways(after, limit)
	}, func(g directory.MappingGateway) string { return g.ID })
	routings := replica.Pages(k.cfg.State, func(s *fsm.State, after string, limit int) []directory.RoutingGateway {
		return s.Directory.RoutingGateways(after, limit)
	}, func(g directory.RoutingGateway) string { return g.ID })
	var users []access.User
	k.cfg.State.View(func(s *fsm.State) { users = replica.All(s.Access.Users, func(u access.User) string { return u.ID }) })
	for _, u := range users {
		lookAt(fsm.SecretOfUser, u.ID, &u)
	}
	for _, g := range mappings {
		lookAt(fsm.SecretOfMapping, g.ID, &g)
	}
	for _, g := range routings {
		lookAt(fsm.SecretOfRouting, g.ID, &g)
	}
	k.cfg.State.View(func(s *fsm.State) {
		s.Voicemail.Keys(func(call core.CallID, key string) {
			look(fsm.SecretOfVoicemail, hex.EncodeToString(call[:]), voicemail.Owner(call), key)
		})
	})
	var records []core.SecretRecord
	k.cfg.State.View(func(s *fsm.State) { records = s.SecretRecords() })
	for _, r := range records {
		owner, secrets := core.SecretsOf(r)
		for _, sealed := range secrets {
			if again, old := k.Vault.Reseal(owner, *sealed); old && len(stale) < most {
				stale = append(stale, fsm.Resealed{SecretOwner: fsm.SecretOfRecord, Entity: r.Subject().Kind, ID: r.Subject().ID, Old: *sealed, New: again})
			}
		}
	}
	return stale
}

// Convert replaces each secret of a record that is encrypted with the cluster's key by the result of change. The owner
// is the name under which the secret is encrypted. The record must be a pointer, and may be a shallow copy of a stored
// record. A record without such secrets stays as it is.
func Convert(record any, change func(owner, secret string) string) {
	convert := func(owner string, secrets ...*string) {
		for _, secret := range secrets {
			if *secret != "" {
				*secret = change(owner, *secret)
			}
		}
	}
	switch r := record.(type) {
	case *directory.Phone:
		r.Secrets = slices.Clone(r.Secrets)
		for i := range r.Secrets {
			digest := string(r.Secrets[i].HA1)
			convert("phone "+r.Number, &digest)
			r.Secrets[i].HA1 = []byte(digest)
		}
	case *directory.MappingGateway:
		convert("customer "+r.ID, &r.Access.SHA256, &r.Access.MD5, &r.Access.Password)
	case *directory.RoutingGateway:
		convert(r.ID, &r.Login.Password)
	case *access.User:
		convert("user "+r.ID, &r.TOTP)
	case *voicemail.Message:
		r.Keys = slices.Clone(r.Keys)
		for i := range r.Keys {
			convert(voicemail.Owner(r.Call), &r.Keys[i])
		}
	case core.SecretRecord:
		owner, secrets := core.SecretsOf(r)
		convert(owner, secrets...)
	}
}
