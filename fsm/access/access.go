// Package access owns API tokens, users with their sessions, the rights and limits of resellers, and the audit trail.
//
// It never sees a password or a token's secret, only hashes. Package fsm calls [State.CheckReseller] before it applies a
// reseller's command, and [State.AuditCommand] after it has applied any administrative command.
package access

import (
	"cmp"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/fraud"
	"tandem/fsm/ledger"
	"tandem/fsm/rates"
	"tandem/fsm/table"
)

const maxTokens = 10_000

// State holds the tokens, the users and the audit trail.
type State struct {
	env       *core.Env
	rates     *rates.State
	ledger    *ledger.State
	directory *directory.State
	fraud     *fraud.State
	calls     *calls.State

	tokens    table.Table[string, Token]
	roles     table.Table[string, Role]
	providers table.Table[string, IdentityProvider]
	users     table.Table[string, User]
	trail     table.Table[uint64, Audited]
	revisions table.Table[core.Subject, revision]

	ix      indexes
	written []Audited // the changes of the current log entry
}

// indexes are derived from the tables. They are not part of a snapshot, so they must not depend on the order in which
// the records were written.
type indexes struct {
	trail int // size of the audit trail's records in bytes
}

// New returns an empty state and adds its tables to env.
func New(env *core.Env, rates *rates.State, ledger *ledger.State, directory *directory.State, fraud *fraud.State, calls *calls.State) *State {
	s := &State{env: env, rates: rates, ledger: ledger, directory: directory, fraud: fraud, calls: calls}
	s.tokens = core.AddStore(env, core.RecordToken, TokenEntity, core.StoreRules[Token]{
		Limit: maxTokens, ValidID: core.ValidName, Admit: s.admitToken,
	})
	s.users = core.AddStore(env, core.RecordUser, UserEntity, core.StoreRules[User]{
		Limit: maxUsers, ValidID: validUserName, Admit: s.admitUser, Release: s.keepLocalAdmin,
	})
	s.roles = core.AddStore(env, core.RecordRole, RoleEntity, core.StoreRules[Role]{Limit: maxRoles, ValidID: validRoleName})
	s.providers = core.AddStore(env, core.RecordIdentityProvider, IdentityProviderEntity, core.StoreRules[IdentityProvider]{
		Limit: maxIdentityProviders, ValidID: core.ValidName, Admit: s.admitIdentityProvider,
	})
	s.trail = table.Add(&env.Tables, table.Shape[uint64, Audited]{
		Kind: core.RecordAudited, Value: (*Audited).Fields, Order: cmp.Compare[uint64],
		Key: core.WireSerial,
	})
	s.revisions = table.Add(&env.Tables, table.Shape[core.Subject, revision]{
		Kind: core.RecordRevision, Key: (*core.Subject).Fields, Value: (*revision).Fields, Order: core.Subject.Compare,
	})
	return s
}

// Reindex builds the indexes from the tables. It must be called after the tables have been loaded.
func (s *State) Reindex(_ *core.Tx) {
	s.ix = indexes{}
	s.trail.Each(func(_ uint64, a *Audited) { s.ix.trail += a.Size() })
}
