package access

import (
	"fmt"
	"slices"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/fsm/table"
)

// RoleCustom is the role of a staff user whose rights are defined by a [Role] record.
const RoleCustom = "custom"

// maxRoles limits the number of custom roles.
const maxRoles = 256

// Role is a custom role: a named set of rights that an administrator has defined.
type Role struct {
	ID     string
	Rights Rights
}

// Resource is a part of the switch for which a custom role has one [Right].
type Resource uint8

// The resources to which a role can grant access.
const (
	Accounts Resource = iota
	Payments
	Rates
	Gateways
	Phones
	Numbers
	Fraud
	Calls
	CDRs
	Reports
	Alarms
	Parameters
	Cluster
	Users
	Audit
	resources
)

// Right says what a role may do with a resource. A higher right includes the lower rights.
type Right uint8

// The levels of access that a role can have to a resource.
const (
	NoAccess Right = iota
	View
	Edit
)

// Rights holds a right for each [Resource].
type Rights [resources]Right

// Include reports whether r has at least the needed right for every resource.
func (r Rights) Include(needed Rights) bool {
	for resource, right := range needed {
		if r[resource] < right {
			return false
		}
	}
	return true
}

// Fields implements [core.Encodable].
func (r *Rights) Fields(c *wire.Codec) {
	for i := range r {
		wire.Enum(c, &r[i], Edit)
	}
}

// RoleEntity describes the custom role as an entity.
var RoleEntity = core.Entity{
	Kind: core.SubjectRole, Path: "/roles", Key: "id",
	Help: "A custom role says which parts of the switch its users can view or edit",
	New:  func(id string) core.Record { return &Role{ID: id} },
}

var (
	editRight = schema.Enum[Right]("none", "view", "edit").Captioned("No access", "View only", "View and edit")
	viewRight = schema.Enum[Right]("none", "view").Captioned("No access", "View only")
)

// Subject implements [core.Record].
func (r *Role) Subject() core.Subject { return core.Subject{Kind: core.SubjectRole, ID: r.ID} }

// Describe implements [core.Record].
func (r *Role) Describe(d *schema.Description) {
	add := func(resource Resource, name string, t *schema.Type[Right], label, help string) {
		schema.Add(d, 1+uint16(resource), name, &r.Rights[resource], t, help).Label(label).Default("none").Basic()
	}
	add(Accounts, "accounts", editRight, "Accounts and packages", "Customers, carriers and resellers, with their balances, credit limits, packages and subscriptions")
	add(Payments, "payments", editRight, "Payments and ledger", "Payments, adjustments, package purchases and the ledger")
	add(Rates, "rates", editRight, "Rates and calendars", "Buying and selling rate tables, calendars and exchange rates")
	add(Gateways, "gateways", editRight, "Gateways and routing", "Gateways, gateway groups and time rules. Editing includes SIP passwords and the account that pays")
	add(Phones, "phones", editRight, "Phones and registrations", "Phones and their registrations. Editing includes SIP passwords and the account that pays")
	add(Numbers, "numbers", editRight, "Numbers and areas", "Number lists, number groups, number tables and areas, including emergency numbers")
	add(Fraud, "fraud", editRight, "Fraud and blacklist", "The blacklist, fraud rules, fraud incidents and network lists")
	add(Calls, "calls", editRight, "Live calls", "Live calls, SIP traces and sounds. Placing or transferring a call also needs the right to edit payments")
	add(CDRs, "cdrs", viewRight, "CDRs and exports", "Searching and exporting CDRs, which include charges and costs")
	add(Reports, "reports", editRight, "Reports and charts", "Charts and reports, which include revenue and costs. Editing covers report schedules and letterheads")
	add(Alarms, "alarms", editRight, "Alarms and rules", "Alarms and alarm rules. Editing includes acknowledging alarms and testing channels")
	add(Parameters, "parameters", editRight, "System parameters", "The parameters that apply to the whole cluster, including how long CDRs are kept")
	add(Cluster, "nodes", editRight, "Cluster nodes", "The state of the nodes. Editing covers draining a node and changing the leader")
	add(Users, "users", editRight, "Users and sessions", "Users and their sessions. Editing is limited to users who have no more rights than this role")
	add(Audit, "audit", viewRight, "Audit trail", "The history of changes to everything that this role can view")
}

// Fields implements [core.Encodable].
func (r *Role) Fields(c *wire.Codec) {
	core.WireName(c, &r.ID)
	schema.Wire(c, r)
	c.Extra().End()
}

func validRoleName(id string) error {
	if slices.Contains(userRole.Values, id) {
		return fmt.Errorf("%q is a built-in role: choose another name", id)
	}
	return core.ValidName(id)
}

// Rights returns the rights of a custom role. An unknown role has no rights.
func (s *State) Rights(role string) Rights {
	r, _ := table.Copy(s.roles, role)
	return r.Rights
}

// Assignable returns the roles that a user with a custom role may grant to other users. The result lists every custom
// role whose rights the user already has. It also lists [RolePortal] if the user can do everything that a portal user can.
func (s *State) Assignable(by Author) (names []string) {
	own := s.Rights(by.Role)
	for _, r := range table.Page(s.roles, "", maxRoles) {
		if own.Include(r.Rights) {
			names = append(names, r.ID)
		}
	}
	if own.Include(by.Portal) {
		names = append(names, RolePortal)
	}
	return names
}

// CheckGrant keeps a user with a custom role from managing users who have more rights. It returns Forbidden unless the
// command's author may assign both the old and the new role of the changed user (see [State.Assignable]). Ending a
// session is always allowed, because it gives nobody access. The last argument holds the new settings, or is nil if the
// command changes no settings.
func (s *State) CheckGrant(by Author, do core.Body, about core.Subject, put *core.Update) core.Outcome {
	if by.Role == "" || about.Kind != core.SubjectUser || do.Kind() == core.KindEndSession {
		return core.Outcome{}
	}
	old, _ := s.User(about.ID)
	next, assignable := old, s.Assignable(by)
	if put != nil {
		for _, f := range schema.Of(put.Record).Where(put.Changes) {
			schema.Of(&next).Numbered(f.Number).Take(f)
		}
	}
	if next.IdentityProvider != old.IdentityProvider { // a password would outlast the person's removal at the provider
		return core.Reject(core.Forbidden, "only an administrator can change a user's identity provider")
	}
	for _, u := range []*User{&old, &next} {
		if u.MayListen {
			return core.Reject(core.Forbidden, fmt.Sprintf("your role %q cannot manage users who may listen to calls", by.Role))
		}
		if u.MayCall {
			return core.Reject(core.Forbidden, fmt.Sprintf("your role %q cannot manage users who may make calls", by.Role))
		}
		role := u.Role
		if role == RoleCustom {
			role = u.CustomRole
		}
		if role != "" && !slices.Contains(assignable, role) {
			return core.Reject(core.Forbidden, fmt.Sprintf("your role %q cannot manage users with the role %q", by.Role, role))
		}
	}
	return core.Outcome{}
}
