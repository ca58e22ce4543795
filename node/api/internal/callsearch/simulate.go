package callsearch

import (
	"cmp"
	"net/http"
	"strings"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/number"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

// SimulatedSource fills in the source of a simulated call: the address, mapping gateway or phone that the request
// selects. It returns a [*problem.Error] if the request selects none.
func SimulatedSource(st *fsm.State, in *client.SimulateRequest, start *calls.StartCall) error {
	if in.Source != "" {
		a, err := core.ParseAddr(in.Source)
		if err != nil {
			return problem.BadField("body.source", in.Source, "%v", err)
		}
		start.Source = core.Addr{IP: a.IP, Port: cmp.Or(a.Port, core.SIPPort)}
	}
	if in.MappingGateway == "" && in.Source == "" {
		in.MappingGateway = firstMappingGateway(st, in.Account)
	}
	if phone := core.PhoneOf(in.MappingGateway); phone != "" {
		start.Phone = phone
		return nil
	}
	if in.MappingGateway == "" && in.Source != "" {
		callee, _ := number.Normalise(start.Callee) // the simulation reports an invalid number
		g, bySIP := st.Directory.Ingress(directory.SIP, start.Source, callee.Digits)
		start.SourceVia = g.Via()
		if _, byH323 := st.Directory.Ingress(directory.H323, start.Source, callee.Digits); byH323 && !bySIP {
			start.SourceVia = directory.ViaH323
		}
		return nil
	}
	g, err := mappingGatewayOf(st, in)
	if err != nil {
		return err
	}
	start.MappingGateway, start.SourceVia = g.ID, g.Via()
	if in.Source == "" && len(g.Addrs) > 0 {
		start.Source = core.AddrFrom16(g.Addrs[0].IP, cmp.Or(g.Port, g.Protocol.Port()))
	}
	if callee := strings.TrimPrefix(start.Callee, "+"); !strings.HasPrefix(callee, g.TechPrefix) {
		start.Callee = g.TechPrefix + callee
	}
	return nil
}

// firstMappingGateway returns the ID of an account's first mapping gateway, or else of its first phone, or "" if it has none.
func firstMappingGateway(st *fsm.State, account string) string {
	if gateways := st.IDsOf(account, core.SubjectMapping, 1); len(gateways) > 0 {
		return gateways[0]
	}
	if phones := st.IDsOf(account, core.SubjectPhone, 1); len(phones) > 0 {
		return core.PhoneID(phones[0])
	}
	return ""
}

// mappingGatewayOf returns the mapping gateway that a request names, or an error that says what is missing.
func mappingGatewayOf(st *fsm.State, in *client.SimulateRequest) (*directory.MappingGateway, error) {
	if g, ok := st.Directory.MappingGateway(in.MappingGateway); ok {
		return &g, nil
	}
	switch _, ok := st.Ledger.Account(in.Account); {
	case in.MappingGateway != "":
		return nil, problem.Missing(core.Subject{Kind: core.SubjectMapping, ID: in.MappingGateway})
	case in.Account == "":
		return nil, problem.BadField("body.mapping_gateway", "", "enter a mapping gateway, a source address or an account")
	case !ok:
		return nil, problem.Missing(core.Subject{Kind: core.SubjectAccount, ID: in.Account})
	}
	return nil, problem.New(http.StatusConflict, client.CodeConflict, "account %q has no mapping gateway or phone, so it cannot place calls", in.Account).
		WithHint("tandem gateway create --role mapping --account %s", in.Account)
}
