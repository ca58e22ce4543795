package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"testing"
	"time"

	"tandem/cmd/tandem/internal/settings"
)

// newBusiness returns a sandbox with an object of each kind that settings refer to, and with the files that undoCases need.
func newBusiness(t *testing.T) *sandbox {
	s := newSandbox(t, false)
	s.write(map[string]string{
		"deck.csv": "prefix,price,increments\n44,0.1,60/60\n4420,0.2,1/1\n49,0.3,6/6\n", "next.csv": "prefix,price\n44,0.11\n33,0.4\n",
		"numbers.txt": "442070000001\n", "more.txt": "442070000002\n",
	})
	s.must(`
rate calendar create spare --periods 'peak=mon-fri 08:00-18:00'
rate table create std --currency USD
rate table create empty --currency USD
rate import std deck.csv
account create acme --type customer --currency USD --rate-table std
account create north --type reseller --currency USD --rate-table std
account create telco --type carrier --currency USD --rate-table std
account topup acme 100
gateway create out --role routing --account telco --addrs 192.0.2.1 --prefixes any
gateway create in --role mapping --account acme --addrs 192.0.2.2
gateway group create spare
gateway time-rule create spare --hours 08:00-18:00
gateway header-rule create spare --direction outgoing --action remove --header X-Spare
phone create 1000 --account acme
phone domain create spare.example --account acme
number table create spare
number group create spare
number list create spare
number area create spare --prefixes 44
number lookup create spare --table spare
number menu create spare --account acme --steps 'hello|play|beep'
alarm channel create spare --url smtp+plain://192.0.2.9 --from switch@example.com
account package create spare --currency USD --period month --price 1 --time 60
user role create spare`)
	return s
}

// referredObjects holds the objects that settings refer to, by role or entity. All others are named spare.
var referredObjects = map[string]string{
	"account": "acme", "reseller": "north", "carrier": "telco", "rate table": "std", "routing gateway": "out", "mapping gateway": "in",
	"phone": "1000", "domain": "spare.example",
}

// entityUndos lists the functions whose undos TestUndoOfEntities runs.
var entityUndos = []string{"save", "createObject", "remove"}

// sampleObjects holds the ID and the required settings of a new object, for each command that has the subcommand create.
var sampleObjects = map[string][]string{
	"account":                  {"x --type customer --currency USD", "x --type carrier --currency USD"},
	"account package":          {"x --currency USD --price 1 --time 60"},
	"account subscription":     {"x --account acme --package spare"},
	"account card batch":       {"x --value 5 --currency USD --rate-table std"},
	"account payment-provider": {"x --type webhook --url https://192.0.2.9/{checkout} --webhook-secret a-secret-of-the-provider"},
	"gateway":                  {"x --role routing --account telco --addrs 192.0.2.3 --prefixes 44", "x --role mapping --account acme --addrs 192.0.2.4"},
	"gateway group":            {"x"},
	"gateway time-rule":        {"x --hours 08:00-18:00"},
	"gateway header-rule":      {"x --direction outgoing --action set --header X-Test --value 1"},
	"phone":                    {"1001 --account acme"},
	"phone domain":             {"x.example --account north"},
	"rate table":               {"x --currency USD"},
	"rate calendar":            {"x"},
	"rate currency history":    {"EUR --value 1.1"},
	"number did":               {"442071110001 --currency USD", "442071110002 --account acme --currency USD --setup-fee 1 --monthly-fee 1"},
	"number list":              {"x"},
	"number group":             {"x"},
	"number table":             {"x"},
	"number area":              {"x --prefixes 49"},
	"number lookup":            {"x --table spare"},
	"number signing-key":       {"x --url https://192.0.2.9/x.pem " + signingFlags("certificate", true)},
	"number trust-list":        {"x " + signingFlags("certificates", false)},
	"number access":            {"4420800 --service callback --menu spare"},
	"number menu":              {"x --account acme --steps 'hello|play|beep'"},
	"number bound":             {"44209000001 --account acme"},
	"cdr sink":                 {"x --type webhook --url https://192.0.2.9/cdrs"},
	"report schedule":          {"x --report bill --channel spare --to noc@example.com --every day --at 00:00"},
	"report letterhead":        {"default --name X"},
	"fraud rule":               {"x --min-price 0.3"},
	"fraud network":            {"x --networks 192.0.2.0/24 --accounts acme"},
	"cluster certificate":      {"x --names sip.example.com --accept-terms --directory https://192.0.2.9/directory"},
	"alarm rule":               {"x --metric routing-asr --threshold 90"},
	"alarm channel":            {"x --url https://192.0.2.9/alarms"},
	"user":                     {"x --role viewer"},
	"user role":                {"x"},
	"user identity-provider":   {"x --issuer https://192.0.2.9 --client-id tandem --console-urls https://switch.example.com/ --groups noc:operator"},
}

// signingFlags returns a flag with a new certificate, and optionally the flag with its private key.
func signingFlags(flag string, withKey bool) string {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // an error would make the commands fail
	template := &x509.Certificate{NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IsCA: !withKey, BasicConstraintsValid: true}
	if withKey { // the TNAuthList of RFC 8226, with the service provider code 1234
		template.ExtraExtensions = []pkix.Extension{{Id: []int{1, 3, 6, 1, 5, 5, 7, 1, 26}, Value: []byte("\x30\x08\xa0\x06\x16\x041234")}}
	}
	certificate, _ := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, _ := x509.MarshalECPrivateKey(key)
	text := func(kind string, der []byte) string {
		return settings.Quote(string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})))
	}
	flags := fmt.Sprintf("--%s=%s", flag, text("CERTIFICATE", certificate))
	if withKey {
		flags += " --private-key=" + text("EC PRIVATE KEY", private)
	}
	return flags
}

// shorthandValues holds a value for each flag of create and set that is not a setting.
var shorthandValues = map[string]string{
	"dry-run": "true", "decimals": "4", "fee-unit": "0.05", "threshold": "1",
	"column": "price=2", "ignore-column": "Quality", "ignore-note": "Total: *", "sheet": "Rates", "increments": "60/60", "country-code": "44",
	"dates": "day-month-year", "date-zone": "+01:00", "decimal": "point", "dash": "range", "separator": "comma", "heading": "1", "encoding": "utf-8",
}

type flagValues = map[string][]string

// withLayout returns the values of the flags that describe a file of numbers, and of one more flag.
func withLayout(flag, value string) flagValues {
	return flagValues{flag: {value}, "encoding": {"utf-8"}, "separator": {"comma"}, "sheet": {"Numbers"}, "column": {"number=1"}, "ignore-column": {"2"}}
}

var paymentValues = flagValues{"memo": {"cash"}, "method": {"bank"}, "reference": {"R-1"}, "invoice": {"INV-1"}, "opening": {"true"}, "key": {"k"}}

// undoCases lists the other commands that print an undo. A situation holds the commands that run first.
var undoCases = []struct {
	functions            string
	commands, situations []string
	flags                flagValues
}{
	{
		"rateSet rateClose", []string{"rate set std 4420 0.5", "rate set std 4421 0.5", "rate close std 4420"},
		[]string{
			"rate set std 4420 0.25 --increments 60/60 --connect-fee 0.01 --area 'Saint John'\\''s'",
			"rate set std 4420 0.25 --sections 60=0.3\nrate set std 4420 0.3 --from 2090-06-01",
			"rate set std 4420 0.1 --hours 08:00-18:00\nrate set std 4420 0.1 --class invalid --kind surcharge",
			"rate set std 4420 0 --kind locked", "rate set std 44 0 --kind locked", "rate set std 44 0 --kind locked\nrate set std 4420 0.2",
			"rate import std next.csv --from 2089-01-01", "rate table set std --notice-days 7",
		},
		flagValues{
			"from": {"2090-01-01"}, "hours": {"08:00-18:00"}, "class": {"invalid", "invalid --kind surcharge"}, "origins": {"33"}, "kind": {"locked"},
			"sections": {"30=0.1"}, "increments": {"30/6"}, "connect-fee": {"0.02"}, "area": {"London"}, "minimum": {"30"}, "free": {"3"},
			"keep": {"true"}, "dry-run": {"true"},
		},
	},
	{
		"imported", []string{"rate import std next.csv"},
		[]string{"rate set std 49 0.01\nrate set std 4490 0 --kind locked", "rate import std deck.csv --from 2090-01-01", "rate table set std --notice-days 7"},
		flagValues{
			"mode": {"update", "close"}, "from": {"2090-01-01"}, "key": {"k"}, "once": {"true"}, "dry-run": {"true"}, "ignore-row": {"9"},
			"column": {"price=2"}, "ignore-column": {"Quality"}, "ignore-note": {"Total"}, "sheet": {"Rates"}, "increments": {"60/60"}, "country-code": {"44"},
			"dates": {"day-month-year"}, "date-zone": {"+01:00"}, "decimal": {"point"}, "dash": {"range"}, "separator": {"comma"}, "heading": {"1"},
			"encoding": {"utf-8"}, "group": {"EEA=33"}, "origin-prices": {"add"}, "origin-sheet": {"Origins"}, "group-sheet": {"Groups"},
			"origin-column": {"price=2"}, "group-column": {"class=1"},
		},
	},
	{
		"rateRollback", []string{"rate rollback std"},
		[]string{"rate import std next.csv\nrate set std 44 0 --kind locked", "rate set std 44 0.01\nrate import std deck.csv\nrate table set std --notice-days 7"},
		flagValues{"version": {"1"}, "dry-run": {"true"}},
	},
	{
		"blacklistAdd allow allowNetwork blacklistRemove disallow",
		[]string{"blacklist add 449098790000", "blacklist rm 449098790000", "blacklist add 198.51.100.0/24", "blacklist rm 198.51.100.0/24"},
		[]string{
			"blacklist add 449098790000 --forever --memo ticket\nblacklist add 198.51.100.0/24 --forever",
			"blacklist add 449098790000 --for 9h\nblacklist add 198.51.100.7 --forever",
			"blacklist add 449098790000 --forever --account acme", "blacklist add 449098790000 --forever --direction to --scope out",
			"blacklist add 449098790000 --forever --direction from\nblacklist add 449098790000 --forever --direction to",
			"blacklist add 449098790000 --allow\nblacklist add 198.51.100.0/24 --allow", "blacklist add 198.51.100.7 --allow",
		},
		flagValues{
			"direction": {"from", "to"}, "list": {"malicious"}, "scope": {"out"}, "account": {"acme"}, "for": {"5m"}, "forever": {"true"},
			"memo": {"fraud"}, "allow": {"true"},
		},
	},
	{
		"numberListEdit", []string{"number list add spare 442070000001 442070000003", "number list drop spare 442070000001 442070000003"},
		[]string{"number list add spare 442070000001"}, withLayout("file", "more.txt"),
	},
	{
		"numbersActivated", []string{"number table import spare numbers.txt", "number table rollback spare"},
		[]string{"number table import spare more.txt", "number table import spare numbers.txt\nnumber table import spare more.txt"},
		withLayout("mode", "update"),
	},
	{"accountPay", []string{"account topup acme 5", "account adjust acme 5", "account debit acme 5", "account topup telco 5", "account debit telco 5"}, nil, paymentValues},
	{"counterEntry", []string{"account zero acme", "account payment undo 1"}, nil, paymentValues},
	{"save", []string{"rate calendar set spare", "rate calendar set x"}, nil, flagValues{"zone": {"+01:00"}, "periods": {"night=00:00-06:00"}, "special": {"2090-12-25"}}},
	{"accountLock", []string{"account lock acme", "account unlock acme"}, []string{"account lock acme"}, nil},
	{"save", []string{"gateway disable out", "gateway enable out"}, []string{"gateway disable out"}, flagValues{"role": {"routing"}, "dry-run": {"true"}}},
	{"paramSet", []string{"param set TIME_ZONE +01:00"}, []string{"param set TIME_ZONE -- -05:00"}, flagValues{"dry-run": {"true"}}},
	{
		"alarmRaise alarmSet", []string{"alarm raise ups-1 battery", "alarm ack 1", "alarm silence 1"},
		[]string{"alarm raise ups-1 battery", "alarm raise ups-1 battery\nalarm ack 1 --note mine", "alarm raise ups-1 battery\nalarm ack 1\nalarm reopen 1 --note again"},
		flagValues{"severity": {"critical"}, "next": {"look"}, "note": {"seen"}, "for": {"5m"}},
	},
	{"drain undrainCommand", []string{"node drain n2", "node undrain n2"}, []string{"node drain n2 --reason disk"}, flagValues{"reason": {"repair"}, "detach": {"true"}}},
	{
		"tokenCreate", []string{"user token create robot"}, []string{"user token create robot"},
		flagValues{
			"role": {"billing"}, "reseller": {"north --role reseller"}, "scope": {"calls"}, "from": {"192.0.2.0/24"}, "hide-numbers": {"true"},
			"may-listen": {"true"}, "may-call": {"true"}, "expires": {"1h"}, "account": {"acme --role portal"},
		},
	},
}
