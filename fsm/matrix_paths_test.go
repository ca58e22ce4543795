package fsm_test

import (
	"cmp"
	"time"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/ivr"
	"tandem/fsm/menu"
	"tandem/fsm/stir"
)

// feature is something that a way of calling has, and that a rule needs in order to have any effect.
type feature uint

const (
	ownDevice   feature = 1 << iota // a mapping gateway or phone of the payer dials
	anyDevice                       // the call enters through some mapping gateway or phone
	trunkDevice                     // that device is a mapping gateway
	noDevice                        // the payer has mapping gateways, but none of them is involved
	toCarrier                       // a carrier terminates the call
	routeChoice                     // the switch chooses the carrier
	toPhone                         // a phone is called
	withCard                        // a calling card pays
	newPrice                        // the call gets its own price and CDR
	payerSource                     // the payer is the sender of the INVITE, or there is no INVITE
)

const (
	outgoing = toCarrier | routeChoice | newPrice | payerSource
	byPhone  = ownDevice | anyDevice
	byTrunk  = byPhone | trunkDevice
)

// callPath is one way of starting a call from matrixCaller to the cell's callee.
type callPath struct {
	name    string
	kinds   calls.Kinds
	has     feature
	device  string        // as in the command "set"; empty: mapping-gateway acme-in
	setUp   string        // commands, including any earlier call from which the call starts
	prepare func(x *cell) // runs after setUp; may be nil
	place   func(x *cell) // starts the call
	mode    string        // billing mode; empty: mapping
	level   uint16        // the feature level at the start; 0: the newest
	attest  string        // attestation if the payer has attestation A; empty: A
}

const (
	supplier    = "mapping-gateway carrier-in"
	outsider    = "mapping-gateway other-in"
	calledPhone = "set phone 7001 account=acme\nregister 7001 sip:desk@192.0.2.77\n"
	pricedDID   = calledPhone + "set DID {callee} account=acme phone=7001 rate_table=std reseller_rate_table=wholesale supplier=carrier cost_rate_table=cost\n"
	oldCall     = "start old mapping_gateway=acme-in caller={caller} callee={tech}4989000000 service=203.0.113.1\n"
)

func callPaths() []callPath {
	invite := func(b calls.StartCall) func(*cell) { return func(x *cell) { x.invite(b) } }
	trunk, phone := invite(calls.StartCall{MappingGateway: "acme-in"}), invite(calls.StartCall{Phone: matrixCaller})
	hop := invite(calls.StartCall{Forwarded: call("old")})
	const ownPhone, local = "phone " + matrixCaller, calls.KindOnNet
	return append(dialledPaths(), []callPath{
		{name: "SIP trunk", kinds: calls.KindTrunk, has: outgoing | byTrunk, place: trunk},
		{name: "H.323 trunk", kinds: calls.KindTrunk, has: outgoing | byTrunk, setUp: "set {device} protocol=h323 allow_transfer=false",
			place: invite(calls.StartCall{MappingGateway: "acme-in", SourceVia: directory.ViaH323})},
		{name: "voice agent", kinds: calls.KindTrunk, has: outgoing | byTrunk, place: trunk,
			setUp: "set routing-gateway carrier-out addrs= url=wss://agent.example/media"},
		{name: "phone", kinds: calls.KindPhone, has: outgoing | byPhone, device: ownPhone, place: phone, mode: "phone"},
		{name: "browser", kinds: calls.KindPhone, has: outgoing | byPhone, device: ownPhone, mode: "phone",
			setUp: "credential {caller} web to=* calls=1000 for=24h longest=24h",
			place: invite(calls.StartCall{Phone: matrixCaller, Credential: "web", SourceVia: "wss"})},
		{name: "emergency", kinds: calls.KindTrunk | calls.KindEmergency, has: outgoing | byTrunk, setUp: "list emergency {callee}", place: trunk},
		{name: "alias", kinds: calls.KindTrunk | local, has: byTrunk | toPhone | newPrice | payerSource, place: trunk,
			setUp: calledPhone + "set phone 7001 aliases={callee}"},
		{name: "internal", kinds: calls.KindPhone | calls.KindFree | local, has: byPhone | toPhone | newPrice | payerSource, device: ownPhone,
			setUp: calledPhone + "set phone 7001 aliases={callee}", place: phone, mode: "phone"},
		{name: "DID", kinds: calls.KindDID | calls.KindInbound | local, has: anyDevice | trunkDevice | toPhone | newPrice, device: supplier, setUp: pricedDID,
			place: invite(calls.StartCall{MappingGateway: "carrier-in"})},
		{name: "DID with fallback", kinds: calls.KindDID | calls.KindInbound | local, has: anyDevice | trunkDevice | toPhone | newPrice, device: supplier,
			setUp: pricedDID + "set DID {callee} fallback_forward=4989000000", place: invite(calls.StartCall{MappingGateway: "carrier-in"})},
		{name: "on-net DID", kinds: calls.KindOnNetDID | local, has: toPhone | newPrice | payerSource, device: outsider, place: hop,
			setUp: pricedDID + "start old mapping_gateway=other-in caller={caller} callee={tech}{callee}"},
		{name: "DID delivery", kinds: calls.KindDelivery | local, has: toPhone | newPrice | payerSource, device: supplier, place: hop,
			setUp: pricedDID + "set DID {callee} fallback_forward=4989000000\nstart old mapping_gateway=carrier-in caller={caller} callee={tech}{callee}"},
		{name: "forwarding phone", kinds: calls.KindForward, has: outgoing | byPhone, device: "phone 4989111", place: hop, mode: "phone", attest: "B",
			setUp: "set {device} forward_always={callee}\nstart old mapping_gateway=other-in caller={caller} callee=4989111"},
		{name: "forwarded DID", kinds: calls.KindForward, has: outgoing | anyDevice | noDevice, device: supplier, place: hop, attest: "C",
			setUp: "set DID 4989111 account=acme forward={callee}\nstart old mapping_gateway=carrier-in caller={caller} callee={tech}4989111"},
		{name: "voicemail", kinds: calls.KindVoicemail | local, has: byPhone | newPrice, device: "phone " + matrixCallee, place: hop, mode: "phone",
			setUp: "set {device} forward_always=voicemail voicemail_to=a@example.com\nstart old mapping_gateway=other-in caller={caller} callee={callee}"},
		{name: "Replaces", kinds: calls.KindReplace, has: byTrunk | newPrice | payerSource, setUp: oldCall + "answer old",
			place: invite(calls.StartCall{MappingGateway: "acme-in", Replaces: calls.CallLeg{Call: call("old"), Leg: calls.LegA}})},
		{name: "redirect", kinds: calls.KindRedirect, has: outgoing&^newPrice | byTrunk, setUp: oldCall, place: func(x *cell) {
			x.send(&calls.DivertCall{Call: call("old"), Epoch: 1, Callee: x.callee, Answers: x.answers})
		}},
		{name: "external CDR", kinds: calls.KindExternal, has: toCarrier | newPrice | noDevice, mode: "external", place: func(x *cell) {
			x.must("+1m")
			x.send(&calls.ChargeExternal{
				Account: "acme", Reference: "r", Caller: matrixCaller, Callee: x.callee, Carrier: "carrier", Answered: x.now.Add(-time.Minute), Duration: time.Minute,
			})
		}},
	}...)
}

// dialledPaths returns the ways in which the switch itself dials.
func dialledPaths() []callPath {
	originate := func(mappingGateway, gateway string) func(*cell) {
		return func(x *cell) {
			x.send(&calls.Originate{First: calls.Dial{Account: "acme", MappingGateway: mappingGateway, Caller: matrixCaller, Callee: x.callee, Gateway: gateway, Answers: x.answers}})
		}
	}
	access := func(mappingGateway, number string) string {
		return "start old mapping_gateway=" + mappingGateway + " caller={caller} callee={tech}" + number + " service=203.0.113.1\nanswer old\n"
	}
	press := func(keys string) func(*cell) { return func(x *cell) { x.keys(keys) } }
	dial := func(x *cell) { x.keys(x.callee + "#..") }
	const foreign = outgoing | anyDevice
	return []callPath{
		{name: "API call", kinds: calls.KindOriginate, has: outgoing | byTrunk, place: originate("acme-in", "")},
		{name: "API call without gateway", kinds: calls.KindOriginate, has: outgoing | noDevice, place: originate("", "")},
		{name: "test call", kinds: calls.KindTest, has: outgoing&^routeChoice | byTrunk, place: originate("acme-in", "carrier-out")},
		{name: "API transfer", kinds: calls.KindTransfer, has: outgoing | byTrunk, setUp: oldCall + "answer old", place: func(x *cell) {
			x.send(&calls.TransferCall{Call: call("old"), To: calls.Dial{Callee: x.callee, Answers: x.answers}})
		}},
		{name: "transfer of a DID's call", kinds: calls.KindTransfer, has: foreign | noDevice, device: supplier, attest: "C",
			setUp: calledPhone + "set DID 4989111 account=acme phone=7001\n" + access("carrier-in", "4989111"), place: func(x *cell) {
				x.send(&calls.TransferCall{Call: call("old"), To: calls.Dial{Callee: x.callee, Answers: x.answers}})
			}},
		{name: "REFER", kinds: calls.KindTransfer, has: outgoing | byTrunk, setUp: oldCall + "answer old", place: func(x *cell) {
			x.send(&calls.ReferCall{Call: call("old"), Epoch: 1, By: calls.LegA, CSeq: 2, Callee: x.tech + x.callee, Answers: x.answers})
		}},
		{name: "menu", kinds: calls.KindMenu, has: foreign | noDevice, device: outsider, attest: "B", place: dial, prepare: func(x *cell) {
			x.order("ok", &fsm.Put{Record: &menu.Menu{ID: "m", Account: "acme", Steps: []menu.Step{
				{Name: "number", Action: menu.Collect, Say: "enter-number"}, {Name: "dial", Action: menu.Dial, Value: "{number}"},
			}}})
			x.do("set access-number 802 service=menu menu=m free=true\n" + access("other-in", "802"))
			x.keys(".")
		}},
		{name: "card", kinds: calls.KindCard, has: foreign | withCard, device: outsider, mode: "card", attest: "B", place: dial,
			setUp: access("other-in", "800"), prepare: press("." + pinOne)},
		{name: "bound number", kinds: calls.KindBoundNumber, has: outgoing | byTrunk, mode: "bound", place: dial, prepare: press("."),
			setUp: "set bound-number {caller} account=acme\n" + access("acme-in", "800")},
		{name: "callback", kinds: calls.KindCallback, has: foreign | noDevice, device: outsider, mode: "bound",
			setUp: "set access-number {caller} service=callback\nset bound-number {callee} account=acme",
			prepare: func(x *cell) {
				x.send(&calls.StartCall{Call: call("old"), MappingGateway: "other-in", Caller: x.callee, Callee: x.tech + matrixCaller, Answers: x.answers})
				x.must("+2500ms")
			},
			place: func(x *cell) { x.must("+500ms\ntick") }},
	}
}

func (x *cell) send(b core.Body) {
	x.result = x.apply(core.Command{Origin: core.Origin{Node: "n1", Incarnation: x.incs["n1"]}, Body: b})
}

func (x *cell) invite(b calls.StartCall) {
	b.Call, b.Caller, b.Callee, b.Answers = call("new"), matrixCaller, x.tech+x.callee, x.answers
	b.Source, b.SourceVia, b.ServiceAddr = x.parse("").addr("", "192.0.2.10:5060"), cmp.Or(b.SourceVia, "udp"), "203.0.113.1"
	if x.signedTo != "" {
		b.Identity.To, b.Signed = x.signedTo, new(stir.Evidence)
	}
	x.send(&b)
}

// keys presses keys in the menu of the call "old", until the caller leaves the menu. A dot ends the current wait.
func (x *cell) keys(keys string) { x.keysOf(call("old"), keys) }

func (x *cell) keysOf(id core.CallID, keys string) {
	for _, key := range []byte(keys) {
		c, _ := x.state.Calls.Call(id)
		d := c.Controlled().Dialogue
		if d == nil || c.Control.Peer != (core.CallID{}) {
			return
		}
		if key == '.' {
			key = 0
		}
		x.send(&ivr.Continue{Call: c.ID, Epoch: 1, Seq: d.Seq, Input: menu.Input{Key: key}, Answers: x.answers})
	}
}
