package fsm_test

import (
	"cmp"
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/calls"
	"tandem/fsm/certificates"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/fraud"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/members"
	"tandem/fsm/rates"
	"tandem/fsm/schema"
)

// commands maps the first word of a transcript line to the function that builds the command from the line.
var commands = map[string]func(*story, words) core.Body{
	"node":     nodeUpCommand,
	"down":     nodeDownCommand,
	"voters":   changeVotersCommand,
	"provider": providerCommand, "checkout": checkoutCommand, "report": noticeCommand, "assign-payment": assignCommand,

	"branch": branchCommand, "stand-down": standDownCommand, "resume": resumeCommand,

	"invoice-numbers": invoiceNumbersCommand,
	"invoice":         issueCommand, "credit": creditCommand, "talked": talkedCommand, "reverse": reverseCommand, "invoice-mail": invoiceMailCommand,

	"handover": func(_ *story, w words) core.Body {
		return &members.HandOver{IP: w.at(1), To: core.NodeID(w.text("to", ""))}
	},
	"drain": func(_ *story, w words) core.Body {
		return &members.SetDrain{Node: core.NodeID(w.at(1)), On: true, By: w.text("by", ""), Reason: w.text("reason", "")}
	},
	"undrain": func(_ *story, w words) core.Body { return &members.SetDrain{Node: core.NodeID(w.at(1))} },
	"remove":  func(_ *story, w words) core.Body { return &members.RemoveMember{Node: core.NodeID(w.at(1))} },
	"leap":    func(p *story, w words) core.Body { return &fsm.AdvanceTime{To: p.state.At().Add(w.duration("by"))} },
	"purge": func(p *story, w words) core.Body {
		return &history.PurgeCDRs{From: p.state.At().Add(-w.duration("last")), To: p.state.At()}
	},
	"home": func(_ *story, w words) core.Body {
		return &members.SetHome{IP: w.at(1), Node: core.NodeID(w.text("to", ""))}
	},
	"admit": func(_ *story, w words) core.Body { return &members.AdmitMember{Node: core.NodeID(w.at(1))} },
	"forget": func(p *story, w words) core.Body {
		return &ledger.ForgetDays{Before: core.DayOf(p.start) + int32(w.number("day", 0))}
	},
	"phone": func(_ *story, w words) core.Body {
		return &fsm.Put{Record: &directory.Phone{
			Number: w.at(1), Account: w.text("account", ""), User: w.text("user", ""), LockIn: w.has("lock-in"), LockOut: w.has("lock-out"),
			MaxCalls: uint32(w.number("calls", 0)), MaxContacts: uint8(w.number("contacts", 0)),
			Secrets: []directory.Secret{{Algorithm: "MD5", Realm: "tandem", HA1: make([]byte, 16)}},
		}}
	},
	"register": func(p *story, w words) core.Body {
		n := core.NodeID(w.text("node", "n1"))
		b := &directory.PutBinding{
			Number: w.at(1), CallID: w.text("call-id", "1@phone"), CSeq: uint32(w.number("cseq", 1)), UserAgent: "deskphone",
			Flow: directory.Flow{
				ServiceAddr: w.text("service", ""), Via: w.text("via", "udp"), Peer: w.addr("from", "192.0.2.77:5062"),
				Node: n, Incarnation: p.incs[n], ID: w.text("flow", ""), Credential: w.text("credential", ""),
			},
		}
		for _, uri := range w.list[2:] {
			c := directory.Contact{URI: uri, Q: uint16(w.number("q", 500)), For: time.Hour}
			if _, set := w.named["for"]; set {
				c.For = w.duration("for")
			}
			if c.Instance = w.text("id", ""); c.Instance != "" {
				c.RegID = 1
			}
			b.Contacts = append(b.Contacts, c)
		}
		return b
	},
	"credential": func(_ *story, w words) core.Body {
		return &directory.SetCredential{
			Phone: w.at(1), ID: strings.Join(w.list[2:], ""), Destinations: w.many("to"), Calls: uint32(w.number("calls", 0)), Account: w.text("account", ""),
			For: cmp.Or(w.duration("for"), time.Hour), MaxLength: cmp.Or(w.duration("longest"), time.Hour),
		}
	},
	"refer": func(p *story, w words) core.Body {
		by := map[string]calls.Legs{"a": calls.LegA, "b": calls.LegB}[w.text("by", "a")]
		return &calls.ReferCall{Call: call(w.at(1)), Epoch: p.epoch(w), By: by, CSeq: uint32(w.number("cseq", 1)), Callee: w.text("to", "")}
	},
	"unregister": func(_ *story, w words) core.Body {
		return &directory.DropBinding{Number: w.at(1), ID: w.text("id", ""), Reason: w.text("reason", "")}
	},
	"account": func(p *story, w words) core.Body { return &fsm.Put{Record: new(p.account(w, ledger.Customer))} },
	"carrier": func(p *story, w words) core.Body { return &fsm.Put{Record: new(p.account(w, ledger.Carrier))} },
	"topup": func(_ *story, w words) core.Body {
		return &ledger.TopUp{
			Account: w.at(1), Amount: w.amount(w.at(2)), Memo: w.text("memo", ""), Actor: "ann", Adjust: w.has("adjust"),
			Reference: w.text("reference", ""), Invoice: w.text("invoice", ""),
		}
	},
	"zero": func(_ *story, w words) core.Body {
		return &ledger.TopUp{Account: w.at(1), Type: ledger.PaymentZeroing, Actor: "ann"}
	},
	"package": func(_ *story, w words) core.Body {
		return &fsm.Put{Record: &ledger.Package{
			ID: w.at(1), Currency: w.text("currency", "USD"), Price: w.amount(w.text("price", "0")), Time: w.duration("time"),
			Prefixes: w.many("prefixes"), Validity: w.duration("valid"), Priority: int32(w.number("priority", 0)),
			Increment: w.duration("increment"),
		}}
	},
	"external": func(p *story, w words) core.Body {
		return &calls.ChargeExternal{
			Account: w.at(1), Reference: w.at(2), Caller: w.text("caller", ""), Callee: w.text("callee", "4915112345"), Carrier: w.text("carrier", ""),
			Answered: p.start.Add(-time.Hour), Duration: w.duration("talk"),
		}
	},
	"buy": func(_ *story, w words) core.Body {
		return &ledger.BuyPackage{Account: w.at(1), Package: w.at(2), Actor: "ann"}
	},
	"table": func(_ *story, w words) core.Body {
		return &fsm.Put{Record: &rates.RateTable{
			ID: w.at(1), Currency: w.text("currency", "USD"), Calendar: w.text("calendar", ""), Split: w.has("split"),
		}}
	},
	"import": func(p *story, w words) core.Body {
		return &rates.ImportRates{Table: w.at(1), Version: w.number("version", 1), Chunk: uint32(w.number("chunk", 0)), Rows: rates.PackRates(p.rows(w)), Groups: w.groups()}
	},
	"activate": func(p *story, w words) core.Body {
		return &rates.ActivateRates{
			Table: w.at(1), Version: w.number("version", 1), Rows: uint32(w.number("rows", 1)),
			From: p.later(w, "from"), Since: w.number("since", 0),
		}
	},
	"mapping_gateway": func(_ *story, w words) core.Body { return &fsm.Put{Record: new(w.ingress())} },
	"routing_gateway": func(_ *story, w words) core.Body { return &fsm.Put{Record: new(w.egress())} },
	"registered": func(_ *story, w words) core.Body {
		return &directory.Registered{Gateway: w.at(1), ServiceAddr: w.text("service", ""), Status: uint16(w.number("status", 200)), Reason: w.text("reason", "")}
	},
	"bind-gateway": func(_ *story, w words) core.Body {
		b := &directory.BindGateway{
			User: w.at(1), Mapping: w.has("mapping"), Routing: w.has("routing"), Source: w.addr("from", ""),
			Port: uint16(w.number("port", 1720)), For: w.duration("for"), Stamp: uint32(w.number("stamp", 0)),
		}
		if w.has("renew") {
			b.Action = directory.Renew
		} else if w.has("unbind") {
			b.Action = directory.Unbind
		}
		return b
	},
	"ordered": func(p *story, w words) core.Body {
		b := &certificates.Ordered{ID: w.at(1), Error: w.text("error", "")}
		for _, c := range p.state.Certificates.All() {
			if c.ID == b.ID && !w.has("stale") {
				b.Revision = c.Revision
			}
		}
		b.Issued = certificates.Issued{Chain: "chain", Key: "key", Expires: p.state.At().Add(w.duration("valid")), Account: "first"}
		return b
	},
	"health": func(_ *story, w words) core.Body {
		return &directory.GatewayHealth{Gateway: w.at(1), Out: w.duration("out"), Reason: w.text("reason", "")}
	},
	"delete": func(_ *story, w words) core.Body {
		switch w.at(1) {
		case "account":
			return &fsm.Delete{Entity: core.SubjectAccount, ID: w.at(2)}
		case "mapping_gateway":
			return &fsm.Delete{Entity: core.SubjectMapping, ID: w.at(2)}
		case "routing_gateway":
			return &fsm.Delete{Entity: core.SubjectRouting, ID: w.at(2)}
		case "table":
			return &fsm.Delete{Entity: core.SubjectRateTable, ID: w.at(2)}
		case "list":
			return &fsm.Delete{Entity: core.SubjectNumberList, ID: w.at(2)}
		case "group":
			return &fsm.Delete{Entity: core.SubjectNumberGroup, ID: w.at(2)}
		case "area":
			return &fsm.Delete{Entity: core.SubjectArea, ID: w.at(2)}
		case "package":
			return &fsm.Delete{Entity: core.SubjectPackage, ID: w.at(2)}
		case "subscription":
			return &fsm.Delete{Entity: core.SubjectSubscription, ID: w.at(2)}
		case "phone":
			return &fsm.Delete{Entity: core.SubjectPhone, ID: w.at(2)}
		case "DID":
			return &fsm.Delete{Entity: core.SubjectDID, ID: w.at(2)}
		case "role":
			return &fsm.Delete{Entity: core.SubjectRole, ID: w.at(2)}
		case "token":
			return &fsm.Delete{Entity: core.SubjectToken, ID: w.at(2)}
		}
		return &fraud.DeleteBlacklistEntry{Number: w.at(2), List: listsByName[w.at(1)], Scope: w.text("scope", "")}
	},
	"price": func(p *story, w words) core.Body {
		b := &rates.SetRate{Table: w.at(1), Row: p.rows(w)[0]}
		if b.Row.First != 0 {
			b.Given |= rates.GivenIncrements
		}
		if strings.Contains(w.line, "|") {
			b.Given |= rates.GivenSections
		}
		if b.Row.Area, b.Row.Origins = w.text("area", ""), w.origins(); b.Row.Area != "" {
			b.Given |= rates.GivenArea
		}
		return b
	},
	"close": func(p *story, w words) core.Body {
		return &rates.SetRate{Table: w.at(1), Close: true, Row: rates.RateRow{
			Prefix: w.at(2), From: core.InstantOf(p.later(w, "from")), Period: w.text("period", ""), Class: w.text("class", ""),
		}}
	},
	"rollback": func(_ *story, w words) core.Body {
		return &rates.RollbackRates{Table: w.at(1), Version: w.number("version", 0)}
	},
	"calendar": func(_ *story, w words) core.Body {
		k := rates.Calendar{ID: w.at(1)}
		if zone := w.text("zone", ""); zone != "" {
			var err error
			k.Zone, err = core.ParseZone(zone)
			w.check(err)
		}
		for _, f := range w.list[2:] {
			name, hours, _ := strings.Cut(f, "@")
			if day, err := time.Parse(time.DateOnly, name); err == nil {
				k.Special = append(k.Special, rates.SpecialDay{Day: int32(day.Unix() / 86400), As: uint8(atoi(w, hours))})
				continue
			}
			k.Periods = append(k.Periods, rates.Period{Name: name, Hours: strings.ReplaceAll(hours, "_", " ")})
		}
		return &fsm.Put{Record: &k}
	},
	"param": func(_ *story, w words) core.Body {
		return &core.SetParameter{Name: w.at(1), Value: strings.Join(w.list[2:], " ")}
	},
	"list": func(_ *story, w words) core.Body {
		return &fsm.Put{Record: &lists.NumberList{Name: w.at(1), Numbers: w.list[2:], Groups: w.many("groups")}}
	},
	"group": func(_ *story, w words) core.Body {
		return &fsm.Put{Record: &lists.NumberGroup{ID: w.at(1), Numbers: w.list[2:], Prefixes: w.many("prefixes")}}
	},
	"block": func(_ *story, w words) core.Body {
		b := fraud.BlacklistEntry{
			Number: w.at(1), List: listsByName[w.text("list", "malicious")], Both: w.has("both"),
			Scope: w.text("scope", ""), Account: w.text("account", ""), Memo: w.text("memo", ""), Node: core.NodeID(w.text("seen", "")),
		}
		return &fraud.PutBlacklistEntry{BlacklistEntry: b, For: w.duration("for"), Forever: w.has("forever")}
	},
	"numbers": importNumbers,
	"use":     activateNumbers,
	"token": func(_ *story, w words) core.Body {
		return &fsm.Put{Record: &access.Token{ID: w.at(1), Role: w.text("role", "viewer")}}
	},
	"level": func(_ *story, w words) core.Body { return &fsm.RaiseFeatureLevel{Level: uint16(w.number("to", 1))} },
	"tick":  func(*story, words) core.Body { return &fsm.Tick{} },

	"start": func(_ *story, w words) core.Body {
		return &calls.StartCall{
			Call: call(w.at(1)), Source: w.addr("from", "192.0.2.10:5060"), SourceVia: w.text("via", "udp"),
			Caller: w.text("caller", "442079460001"), Callee: w.text("callee", "4915112345"), SIPCallID: w.at(1) + "@caller",
			ServiceAddr: w.text("service", ""), Phone: w.text("phone", ""), MappingGateway: w.text("mapping_gateway", ""), Answers: w.answers(),
			Identity:  directory.Identity{Asserted: w.text("pai", ""), Diversion: w.text("forwarder", ""), Private: w.has("private")},
			Forwarded: call(w.text("after", "")), Target: uint8(w.number("target", 0)), Credential: w.text("credential", ""),
		}
	},
	"ring": func(p *story, w words) core.Body {
		return &calls.Progress{Call: call(w.at(1)), Epoch: p.epoch(w), Candidate: uint8(w.number("cand", 0)), Status: 180}
	},
	// "set gateway-group big max_calls=2" changes the named settings, or creates the record.
	"set": func(p *story, w words) core.Body {
		e := fsm.EntityNamed(strings.ReplaceAll(w.at(1), "-", " "))
		r := cmp.Or(p.state.Record(core.Subject{Kind: e.Kind, ID: w.at(2)}), e.New(w.at(2)))
		for name := range w.named {
			f := schema.Of(r).Named(name)
			if f == nil {
				p.t.Fatalf("%q: unknown setting %s", w.line, name)
			}
			w.check(f.Parse(w.text(name, "")))
		}
		return &fsm.Put{Record: r}
	},
	"password": func(_ *story, w words) core.Body {
		u := &access.User{ID: w.at(1), Password: w.at(2)}
		return fsm.Patch(u.Subject(), schema.Fields{schema.Of(u).Named("password")})
	},
	"forgot": func(p *story, w words) core.Body {
		b := &access.RequestReset{User: w.at(1), Hash: [32]byte{byte(w.number("link", 0))}}
		b.Revision = p.state.Access.Revision(b.About()) - w.number("stale", 0)
		return b
	},
	"reset": func(_ *story, w words) core.Body {
		return &access.ResetPassword{User: w.at(1), Hash: [32]byte{byte(w.number("link", 0))}, Password: "new"}
	},
	"listen": func(_ *story, w words) core.Body { return &access.Listen{CDR: w.number("cdr", 0)} },
	"clear":  func(_ *story, w words) core.Body { return &fraud.ClearIncidents{Account: w.at(1)} },
	"advance": func(p *story, w words) core.Body {
		k, _ := p.state.Exports.Sink(w.at(1))
		return &exports.AdvanceSink{
			Sink: w.at(1), Epoch: k.Progress.Epoch - core.Time(w.number("stale", 0)), From: w.number("from", 0), To: w.number("to", 0), Error: w.text("error", ""),
		}
	},
	"seek":        func(_ *story, w words) core.Body { return &exports.SeekSink{Sink: w.at(1), Next: w.number("next", 0)} },
	"order":       orderDID,
	"import-dids": importDIDs,
	"symptoms":    reportSymptoms,
	"alarm": func(_ *story, w words) core.Body {
		return &alarms.SetAlarm{ID: w.number("id", 0), State: alarms.AlarmStateNamed(w.at(1)), For: w.duration("for")}
	},
	"deliver": func(_ *story, w words) core.Body {
		return &alarms.Deliver{
			ID: w.number("id", 0), Attempt: uint32(w.number("attempt", 0)), Done: w.has("done"), Error: w.text("error", ""), Final: w.has("final"),
		}
	},
	"redeliver": func(_ *story, w words) core.Body {
		return &alarms.Redeliver{Channel: w.at(1), Discard: w.has("discard")}
	},
	"seize": func(p *story, w words) core.Body {
		return &calls.SeizeGateway{Call: call(w.at(1)), Epoch: p.epoch(w), Candidate: uint8(w.number("cand", 0)), Attempts: w.attempts()}
	},
	"abandon": func(p *story, w words) core.Body {
		return &calls.AbandonRoute{Call: call(w.at(1)), Epoch: p.epoch(w), Candidate: uint8(w.number("cand", 0))}
	},
	"answer": func(p *story, w words) core.Body {
		b := &calls.AnswerCall{Call: call(w.at(1)), Epoch: p.epoch(w), Candidate: uint8(w.number("cand", 0)), Codec: "PCMA", Attempts: w.attempts()}
		if w.number("relayed", 0) != 0 {
			b.Media = []byte("state of the relay")
		}
		return b
	},
	"extend": func(p *story, w words) core.Body {
		c, _ := p.state.Calls.Call(call(w.at(1)))
		return &calls.ExtendCall{Call: call(w.at(1)), Epoch: p.epoch(w), QuotaSeq: uint32(w.number("quota", uint64(c.QuotaSeq)+1))}
	},
	"end": func(p *story, w words) core.Body {
		return &calls.EndCall{
			Call: call(w.at(1)), Epoch: p.epoch(w), By: parties[w.text("by", "caller")], SIPStatus: uint16(w.number("status", 0)),
			How:    map[string]calls.EndKind{"fact": calls.EndFact, "decision": calls.EndDecision, "void": calls.EndVoid, "leg": calls.EndLeg}[w.text("how", "fact")],
			Reason: reason(w.text("reason", "normal")), Attempts: w.attempts(), Candidate: uint8(w.number("candidate", 0)),
			MediaA: storyAudio(w.text("audio-a", "")), MediaB: storyAudio(w.text("audio-b", "")),
			Idle: w.duration("idle"), Resumed: w.duration("resumed"), Accepted: w.number("accepted", 0) == 1,
			Notified: map[string]calls.Legs{"a": calls.LegA, "b": calls.LegB, "both": calls.LegA | calls.LegB}[w.text("notified", "")],
		}
	},
	"legs": func(p *story, w words) core.Body {
		return &calls.UpdateLegs{Call: call(w.at(1)), Epoch: p.epoch(w), ServiceAddr: w.text("service", "")}
	},
	"divert": func(p *story, w words) core.Body {
		return &calls.DivertCall{Call: call(w.at(1)), Epoch: p.epoch(w), Candidate: uint8(w.number("candidate", 0)), Callee: w.text("to", ""), Answers: w.answers(), Why: directory.ForwardReason(w.text("why", ""))}
	},
	"beat": func(_ *story, w words) core.Body {
		b := &calls.Beat{Unreachable: w.many("unreachable"), CutOff: w.duration("cut-off")}
		for _, c := range w.many("silent") {
			b.Silent = append(b.Silent, call(c))
		}
		for _, c := range w.many("closed") {
			b.Closed = append(b.Closed, calls.LegID{Call: call(c)})
		}
		for _, c := range w.many("resumed") {
			b.Resumed = append(b.Resumed, calls.Resumption{Call: call(c), After: w.duration("after")})
		}
		for _, c := range w.many("revived") {
			b.Revived = append(b.Revived, call(c))
		}
		return b
	},
	"refused": func(_ *story, w words) core.Body {
		return &calls.Refused{
			Source: w.addr("from", "203.0.113.66:5060"), Reason: reason(w.text("reason", "unknown-source")),
			Count: uint32(w.number("count", 1)), First: w.duration("first"), Last: w.duration("last"), Caller: "1000", Callee: "900442",
		}
	},
}

var (
	listsByName = map[string]fraud.BlacklistKind{"malicious": fraud.Malicious, "no-answer": fraud.NoAnswer, "concurrent": fraud.Concurrent, "address": fraud.Addresses}
	parties     = map[string]core.Party{"caller": core.ByCaller, "callee": core.ByCallee, "server": core.ByServer}
)

func reason(name string) core.EndReason {
	for r := core.EndNormal; r <= core.EndTransferred; r++ {
		if r.String() == name {
			return r
		}
	}
	return 0
}

// attempts parses a list such as tried=a:503,b:200:2, in which gateway a returned 503 and gateway b rang after 2 s and
// answered.
func (w words) attempts() (all []calls.Attempt) {
	for _, text := range w.many("tried") {
		parts := strings.Split(text+":0", ":")
		all = append(all, calls.Attempt{Gateway: parts[0], Status: uint16(atoi(w, parts[1])), PDD: time.Duration(atoi(w, parts[2])) * time.Second})
	}
	return all
}

// epoch returns the epoch that the line gives, or else the call's current epoch.
func (p *story) epoch(w words) core.Epoch {
	c, _ := p.state.Calls.Call(call(w.at(1)))
	return core.Epoch(w.number("epoch", uint64(max(c.Epoch, 1))))
}

func (p *story) account(w words, t ledger.AccountType) ledger.Account {
	a := ledger.Account{
		ID: w.at(1), Type: t, Currency: w.text("currency", "USD"), RateTable: w.text("table", ""),
		Locked: w.has("locked"), AllowDebt: w.has("debt"), Advance: w.duration("advance"),
		MaxCalls: uint32(w.number("calls", 0)), MaxCPS: uint32(w.number("cps", 0)), MaxDuration: w.duration("longest"),
		Policy: lists.Policy{AllowCallee: w.many("allow"), BlockCallee: w.many("deny")}, MaxSpend: w.amount(w.text("spend", "0")),
	}
	a.Balance.Credit = w.amount(w.text("credit", "0"))
	for _, ip := range w.many("ip") {
		a.AccessIPs = append(a.AccessIPs, w.prefix(ip))
	}
	if d := w.duration("expires"); d != 0 {
		a.Expiry = p.now.Add(d)
	}
	return a
}

func (w words) ingress() directory.MappingGateway {
	g := directory.MappingGateway{
		ID: w.at(1), Account: w.text("account", ""), Port: uint16(w.number("port", 0)), TechPrefix: w.text("tech", ""),
		Disabled: w.has("disabled"), MaxCalls: uint32(w.number("calls", 0)),
		RouteFilter: lists.RouteFilter{Routes: w.many("routes"), DenyRoutes: w.has("deny-routes")},
		RateTable:   w.text("table", ""), Rules: w.rules(), Profile: directory.Profile{Contexts: w.text("contexts", "")},
	}
	if w.has("ported") {
		g.Profile.Porting = directory.SwitchOn
	}
	for _, ip := range w.many("addr") {
		g.Addrs = append(g.Addrs, w.prefix(ip))
	}
	if user := w.text("user", ""); user != "" {
		g.Access = directory.Access{User: user, Digests: directory.Digests{Realm: w.text("realm", "")}}
	}
	return g
}

func (w words) egress() directory.RoutingGateway {
	g := directory.RoutingGateway{
		ID: w.at(1), Account: w.text("account", ""), Prefixes: w.many("prefixes"), Priority: int32(w.number("prio", 0)),
		Disabled: w.has("disabled"), MaxCalls: uint32(w.number("calls", 0)), MaxCPS: uint32(w.number("cps", 0)),
		Standalone: w.has("standalone"), CheckRate: w.has("check-rate"), Rules: w.rules(),
		AllowUnknownCost: true, // most transcripts give their carrier only a few prices
		Addrs:            []core.Addr{w.addr("addr", "198.51.100.1:5060")},
	}
	g.Login = directory.Login{
		User: w.text("user", ""), Password: w.text("sealed", ""), Realm: w.text("realm", ""), Register: w.has("register"),
		Expires: w.duration("expires"), ServiceAddr: w.text("service", ""), MappingGateway: w.text("into", ""),
	}
	if w.has("terminate") {
		g.Mode = directory.PrefixTerminate
	}
	var err error
	if v := w.text("profit", ""); v != "" {
		g.MinProfit, err = billing.ParsePrice(v)
		w.check(err)
	}
	if v := w.text("max-rate", ""); v != "" {
		g.MaxRate, err = billing.ParsePrice(v)
		w.check(err)
	}
	return g
}

func (w words) rules() directory.NumberRules {
	r := directory.NumberRules{
		AllowCaller: w.many("allow-caller"), DenyCaller: w.many("deny-caller"),
		AllowCallee: w.many("allow-callee"), DenyCallee: w.many("deny-callee"),
		NumberLists: lists.NumberLists{CallerBlack: w.text("caller-black", ""), CalleeBlack: w.text("callee-black", ""), CalleeWhite: w.text("callee-white", "")},
	}
	for _, rule := range w.many("rewrite") {
		from, to, _ := strings.Cut(rule, ">")
		r.CalleePlan = append(r.CalleePlan, directory.Transform{From: from, To: to})
	}
	if to := w.text("show", ""); to != "" {
		r.CallerPlan = []directory.Transform{{From: "*", To: to}}
	}
	return r
}
