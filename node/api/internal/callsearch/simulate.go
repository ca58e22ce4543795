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

// Scenario returns the calls that a request asks to simulate. The caller must set the scenario's function Menu.
func Scenario(st *fsm.State, in *client.SimulateRequest) (*calls.Scenario, error) {
	sc := &calls.Scenario{
		Start: calls.StartCall{SourceVia: "udp", Caller: in.Caller, Callee: in.Callee, Credential: in.Credential},
		Then:  calls.Sequel(in.Then), Callee: in.ThenCallee, External: in.Start == client.StartExternal,
	}
	if sc.Then == "" && in.ThenCallee != "" {
		sc.Then = calls.MenuDials
	}
	placed := sc.External || in.Start == client.StartAPI || in.RoutingGateway != ""
	switch {
	case in.Card != "" && st.Cards.FindCard(in.Card) == nil:
		return nil, problem.BadField("body.card", in.Card, "is not the ID of a calling card")
	case in.ThenCallee == "" && in.Card != "":
		return nil, problem.BadField("body.then_callee", "", "enter the number that is dialled after the PIN; the callee must be an access number for calling cards")
	case in.ThenCallee == "" && sc.Then != "" && sc.Then != calls.CallerReplaces:
		return nil, problem.BadField("body.then_callee", "", "enter the number that is called next")
	case sc.External && (sc.Then != "" || in.RoutingGateway != ""):
		return nil, problem.BadField("body.start", in.Start, "a call that another switch has carried takes no route and starts no further call")
	case placed && sc.Then == calls.CallerReplaces:
		return nil, problem.BadField("body.then", in.Then, "a call that the API places has no caller who could replace it")
	case placed:
		return sc, simulatedDial(st, in, sc)
	}
	if err := SimulatedSource(st, in, &sc.Start); err != nil {
		return nil, err
	}
	if in.Credential != "" && sc.Start.Phone == "" {
		return nil, problem.BadField("body.credential", in.Credential, "only a phone can call with a credential")
	}
	return sc, nil
}

// simulatedDial makes the first call of a scenario a call that no device dials.
func simulatedDial(st *fsm.State, in *client.SimulateRequest, sc *calls.Scenario) error {
	sc.Dial = &calls.Dial{Account: in.Account, MappingGateway: in.MappingGateway, Caller: in.Caller, Callee: in.Callee, Gateway: in.RoutingGateway}
	if g, _ := st.Directory.Device(in.MappingGateway); g != nil {
		sc.Dial.Account = cmp.Or(in.Account, g.Account)
	}
	if sc.Dial.Account == "" {
		return problem.BadField("body.account", "", "enter the account that pays for the call")
	}
	return nil
}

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
	if g, _ := st.Directory.Device(in.MappingGateway); g != nil && in.Account != "" && in.Account != g.Account {
		return problem.BadField("body.account", in.Account, "does not own the chosen gateway or phone: enter only one of them")
	}
	if phone := core.PhoneOf(in.MappingGateway); phone != "" {
		start.Phone = phone
		if at := st.Directory.Bindings(phone); in.Source == "" && len(at) > 0 { // the phone calls from where it has registered
			start.Source = at[0].Flow.Peer
		}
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
