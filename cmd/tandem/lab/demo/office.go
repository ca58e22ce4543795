package demo

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"time"

	"tandem/billing"
	"tandem/cmd/tandem/lab/load"
	"tandem/cmd/tandem/lab/local"
	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/alarms"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/directory"
	"tandem/fsm/exports"
	"tandem/fsm/fraud"
	"tandem/fsm/ivr"
	"tandem/fsm/ledger"
	"tandem/fsm/lists"
	"tandem/fsm/menu"
	"tandem/fsm/rates"
	"tandem/node/client"
)

// phoneCustomer is the account that has phones.
const phoneCustomer = "harbour"

// menuNumber is the access number of the voice menu.
const menuNumber = "441632960100"

// phones holds the numbers of the demo's SIP phones. The last phone stays unregistered.
var phones = []string{"441632960001", "441632960002", "441632960003", "441632960004"}

// office returns the commands that create the demo's packages, lists and rules, so that every console screen has data.
func office() (bodies []core.Body) {
	scanners, _ := core.ParsePrefix("203.0.113.0/24") // a valid network
	for _, r := range []core.Record{
		&ledger.Package{ID: "uk-500", Name: "500 minutes to the UK", Currency: "USD", Price: 6 * billing.Unit, Time: 500 * time.Minute, Prefixes: []string{"44"}},
		&ledger.Package{ID: "europe-monthly", Name: "Europe, monthly", Currency: "USD", Price: 20 * billing.Unit, Time: 1000 * time.Minute, Prefixes: []string{"3", "4"}, Period: ledger.RentMonthly},
		&ledger.Subscription{ID: "kestrel-europe", Account: "kestrel", Package: "europe-monthly"},
		&rates.Calendar{ID: "office", Periods: []rates.Period{{Name: "peak", Hours: "mon-fri 08:00-18:00"}}},
		&rates.ExchangeRate{ID: "EUR", Value: 108 * billing.Par / 100},
		&directory.TimeRule{ID: "night-limit", Hours: "22:00-06:00", Calendar: "office", MaxCalls: 30},
		&directory.GatewayGroup{ID: "transatlantic-link", MaxCalls: 200},
		&lists.Area{ID: "new-york", Name: "New York, USA", Prefixes: []string{"1212"}},
		&lists.Area{ID: "london", Name: "London, UK", Prefixes: []string{"4420"}},
		&lists.Area{ID: "china-mobile", Name: "中国移动", Prefixes: []string{"8613"}, Type: lists.AreaMobile},
		&lists.NumberGroup{ID: "satellite", Prefixes: []string{"870", "881"}, Note: "Expensive destinations"},
		&lists.NumberList{Name: "barred", Numbers: []string{"447700900123"}, Groups: []string{"satellite"}, Memo: "Numbers that customers may not call"},
		&lists.NetworkList{ID: "scanners", Networks: []core.Prefix{scanners}},
		&lists.NumberTable{ID: "ported", Note: "Ported numbers and their routing numbers"},
		&directory.Lookup{ID: "portability", Table: "ported", Prefixes: []string{"447700900"}},
		&fraud.FraudRule{ID: "nigeria-volume", Accounts: []string{"kestrel"}, Prefixes: []string{"234"}, Limits: fraud.Limits{Calls: 15}, Action: fraud.Alarm},
		&exports.Letterhead{
			ID: exports.DefaultLetterhead, Name: "Example Telecom", Address: "1 Example Street; London", Footer: "Payable within 14 days",
			PaymentDetails: "IBAN GB33 BUKB 2020 1555 5555 55",
		},
		&access.Role{ID: "support", Rights: access.Rights{access.Accounts: access.View, access.Calls: access.Edit, access.CDRs: access.View}},
		&menu.Menu{ID: "reception", Account: phoneCustomer, Steps: []menu.Step{
			{Name: "greeting", Action: menu.Collect, Say: "enter-number", Digits: 1},
			{Name: "keys", Action: menu.Branch, Value: "1=key-1 2=key-2", Else: "greeting"},
			{Name: "key-1", Action: menu.Dial, Value: phones[0]},
			{Name: "key-2", Action: menu.Dial, Value: phones[1]},
		}},
		&ivr.AccessNumber{Number: menuNumber, Service: ivr.ServiceMenu, Menu: "reception"},
		&cards.Batch{ID: cardBatch, Value: 10 * billing.Unit, Currency: "USD", RateTable: "retail"},
		&cards.BoundNumber{Number: "447700900456", Account: phoneCustomer},
		&alarms.Channel{ID: "mail", URL: "smtp://mail.example.com", From: "switch@example.com"},
		&exports.ReportSchedule{ID: "morning", Report: "morning", Every: "day", Channel: "mail", To: []string{"office@example.com"}, Paused: true},
	} {
		bodies = append(bodies, &fsm.Put{Record: r})
	}
	scanner := fraud.BlacklistEntry{Number: "203.0.113.7", List: fraud.Addresses, Memo: "SIP scanner"}
	bodies = append(bodies, &fraud.PutBlacklistEntry{BlacklistEntry: scanner, Forever: true})
	return append(bodies, &ledger.BuyPackage{Account: phoneCustomer, Package: "uk-500", Actor: "admin"})
}

// createLiveObjects creates the objects that need a running cluster: passwords, uploaded files, and a sink on one of
// the nodes.
func createLiveObjects(ctx context.Context, cluster *local.Cluster) error {
	c := cluster.Client()
	var errs []error
	note := func(_ any, _ client.Receipt, err error) { errs = append(errs, err) }
	for _, number := range phones {
		note(c.PutPhone(ctx, number, client.PhoneSettings{Account: phoneCustomer, Password: cluster.Password()}))
	}
	note(c.ImportNumbers(ctx, "ported", "replace", client.FileOf([]byte("447700900001,447700900500\n447700900002,447700900600\n")), client.FileLayout{}))
	note(c.PutBlacklistEntry(ctx, "447700900666", client.BlacklistEntrySettings{Forever: true, Memo: "nuisance calls"}))
	note(c.PutSound(ctx, "beep", beep()))
	note(c.PutSink(ctx, "archive", client.SinkSettings{Type: exports.SinkFile, Node: cluster.Name(0)}))
	note(c.PutIdentityProvider(ctx, "staff", client.IdentityProviderSettings{
		Issuer: "https://login.example.com", ClientID: "tandem", ConsoleUrls: []string{"https://switch.example.com/"},
		Groups: []client.GroupRole{{Group: "noc", Role: client.RoleOperator}}, Disabled: true,
	}))
	note(c.PutDomain(ctx, "pbx.example.com", client.DomainSettings{Account: phoneCustomer}))
	note(c.PutHeaderRule(ctx, "account", client.HeaderRuleSettings{Direction: "outgoing", Action: "add", Header: "X-Account", Value: "{account}"}))
	_, err := c.PatchObject(ctx, fsm.EntityOf(core.SubjectRouting).Path, carriers[0].id, client.Patch{"profile": client.Patch{"header_rules": []string{"account"}}})
	errs = append(errs, err, createDIDs(ctx, c), startBilling(ctx, c), createSigningKey(ctx, c))
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("create the demo's objects: %w", err)
	}
	return nil
}

// createDIDs rents DIDs from the first carrier, and adds the gateway through which that carrier delivers their calls.
func createDIDs(ctx context.Context, c *client.Client) error {
	supplier := carriers[0]
	inbound := client.Patch{"account": supplier.id, "addrs": []string{supplier.ip.String()}, "delivers_dids": true}
	if _, err := c.CreateObject(ctx, fsm.EntityOf(core.SubjectMapping).Path, supplier.id+"-in", inbound); err != nil {
		return err
	}
	for i, did := range []client.DIDSettings{
		{Account: phoneCustomer, AccessNumber: menuNumber},
		{Account: phoneCustomer, Phone: phones[1]},
		{Account: postpaidCustomer, Forward: "447700900200"},
		{Offered: true},
	} {
		did.Supplier, did.Currency, did.MonthlyFee, did.MonthlyCost = supplier.id, "USD", 3*billing.Unit, billing.Unit
		if _, _, err := c.PutDID(ctx, fmt.Sprint("44163296020", i), did); err != nil {
			return err
		}
	}
	return nil
}

// beep returns a WAV file with half a second of a 440 Hz tone.
func beep() []byte {
	const rate, samples = 8000, 4000
	wav := binary.LittleEndian.AppendUint32([]byte("RIFF"), 36+2*samples)
	wav = append(wav, "WAVEfmt "...)
	for _, field := range []uint32{16, 1<<16 | 1, rate, 2 * rate, 16<<16 | 2} { // PCM, one channel, 16 bits
		wav = binary.LittleEndian.AppendUint32(wav, field)
	}
	wav = binary.LittleEndian.AppendUint32(append(wav, "data"...), 2*samples)
	for i := range samples {
		wav = binary.LittleEndian.AppendUint16(wav, uint16(int16(8000*math.Sin(2*math.Pi*440*float64(i)/rate))))
	}
	return wav
}

// keepRegistered registers the phones every minute until ctx ends. A failed registration is repeated in the next round,
// because the user may have killed a node.
func keepRegistered(ctx context.Context, cluster *local.Cluster) error {
	device, err := load.NewCarrier(load.CarrierConfig{Listen: listen, Addr: netip.AddrPortFrom(loopback(41), sipPort), RTP: true})
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- device.Run(ctx) }()
	for next := time.Now().Add(time.Second); until(ctx, next) == nil; next = time.Now().Add(time.Minute) {
		for i, number := range phones[:len(phones)-1] {
			_ = device.Register(ctx, load.Registration{
				Registrar: cluster.SIP(i % cluster.Nodes()), Number: number, Password: cluster.Password(), For: 5 * time.Minute,
			})
		}
	}
	return <-ended
}
