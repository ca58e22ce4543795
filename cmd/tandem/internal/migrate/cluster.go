package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"tandem/node/client"
	"tandem/node/client/vos"
)

// Cluster describes what the accounts that have moved still use of earlier imports. An import no longer updates these
// accounts and their devices, so the database alone does not show what they need. The zero value is an empty cluster.
type Cluster struct {
	lists   []string        // for each imported number list, the names of its groups in VOS3000
	tables  map[string]bool // IDs of the accounts' rate tables
	denials []denial

	deniesSystemList bool // an earlier import has blocked the numbers of the system list
}

// denial is a device's deny list of routing gateways and gateway groups.
type denial struct {
	device         string
	routes, groups []string
}

// ReadCluster reads a [Cluster] through the API.
func ReadCluster(ctx context.Context, c *client.Client) (Cluster, error) {
	accounts, err := departed(ctx, c)
	if err != nil {
		return Cluster{}, err
	}
	out := Cluster{tables: map[string]bool{}}
	for _, a := range accounts {
		out.tables[a.RateTable] = true
	}
	ruleErr := visit(ctx, c.FraudRules, func(r client.FraudRule) {
		out.deniesSystemList = out.deniesSystemList || r.ID == systemList
	})
	listErr := visit(ctx, c.NumberLists, func(l client.NumberList) {
		if groups, imported := strings.CutPrefix(l.Memo, listMemo); imported {
			out.lists = append(out.lists, groups)
		}
	})
	gatewayErr := visit(ctx, c.MappingGateways, func(g client.MappingGateway) {
		if g.DenyRoutes && accounts[g.Account] != nil {
			out.denials = append(out.denials, denial{"mapping gateway " + g.ID, g.Routes, g.RouteGroups})
		}
	})
	phoneErr := visit(ctx, c.Phones, func(p client.Phone) {
		if p.DenyRoutes && accounts[p.Account] != nil {
			out.denials = append(out.denials, denial{"phone " + p.Number, p.Routes, p.RouteGroups})
		}
	})
	return out, cmp.Or(ruleErr, listErr, gatewayErr, phoneErr)
}

// departed returns the accounts that do not wait to move, by ID.
func departed(ctx context.Context, c *client.Client) (map[string]*client.Account, error) {
	accounts := map[string]*client.Account{}
	return accounts, visit(ctx, c.Accounts, func(a client.Account) {
		if !strings.HasPrefix(a.Note, noteWaiting) {
			accounts[a.ID] = &a
		}
	})
}

func visit[T any](ctx context.Context, list func(context.Context, client.ObjectQuery) (client.List[T], error), each func(T)) error {
	for item, err := range client.Each(ctx, client.ObjectQuery{}, list) {
		if err != nil {
			return fmt.Errorf("read the cluster's configuration: %w", err)
		}
		each(item)
	}
	return nil
}

// misses reports whether the list denies the group "also", but not a member of it that is in another group in Tandem.
func (d denial) misses(gateway, group, also string) bool {
	return slices.Contains(d.groups, also) && !slices.Contains(d.groups, group) && !slices.Contains(d.routes, gateway)
}

// checkIdentity rejects an account whose name and row do not belong together as they did at an earlier move.
func (d departure) checkIdentity(moved map[string]*client.Account) error {
	own := vos.ID(d.name)
	for id, a := range moved {
		_, row := vos.CutRow(a.Note)
		switch row = strings.TrimSuffix(row, vos.NoTransfer); {
		case row == "":
		case row == d.row && id != own:
			return fmt.Errorf("it has already moved as %q: restore that name in VOS3000", vos.Name(id, a.Note))
		case row != d.row && id == own:
			return fmt.Errorf("another account with this name, with the id %s in e_customer, has moved: rename the new account in VOS3000", row)
		}
	}
	return nil
}
