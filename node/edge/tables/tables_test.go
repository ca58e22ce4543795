package tables

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/schema"
	"tandem/node/edge/admission"
	"tandem/node/edge/gatekeeper"
	"tandem/node/edge/gateways"
)

// world is a state whose events a Keeper follows.
type world struct {
	t      *testing.T
	state  *fsm.State
	keeper *Keeper
}

func (w *world) View(f func(*fsm.State)) { f(w.state) }

func newWorld(t *testing.T) *world {
	w := &world{t: t, state: fsm.New(fsm.Config{HashKey: [16]byte{1}})}
	w.keeper = w.newKeeper()
	w.must("rate table", "std", "currency=USD")
	w.must("account", "acme", "type=customer currency=USD rate_table=std")
	w.must("account", "telco", "type=carrier currency=USD")
	return w
}

func (w *world) newKeeper() *Keeper {
	d, err := gateways.New(gateways.Config{})
	if err != nil {
		w.t.Fatal(err)
	}
	return &Keeper{State: w, Admission: admission.New(nil), Gateways: d, Gatekeeper: new(gatekeeper.Service)}
}

// put returns the command that gives an object some settings, which are written as name=value.
func (w *world) put(entity, id, settings string) core.Body {
	r := fsm.EntityNamed(entity).New(id)
	fields := schema.Of(r)
	for setting := range strings.FieldsSeq(settings) {
		name, value, _ := strings.Cut(setting, "=")
		if err := fields.Named(name).Parse(value); err != nil {
			w.t.Fatal(err)
		}
	}
	return &fsm.Put{Record: r}
}

func (w *world) apply(body core.Body) fsm.Result {
	applied := w.state.Apply(w.state.Index()+1, fsm.Entry{Commands: []core.Command{{Body: body}}})
	for _, e := range applied.Events {
		if e.Subject == core.SubjectMapping || e.Subject == core.SubjectRouting {
			w.keeper.Follow([]core.Subject{{Kind: e.Subject, ID: e.ID}})
		}
	}
	return applied.Results[0]
}

func (w *world) must(entity, id, settings string) {
	w.t.Helper()
	if r := w.apply(w.put(entity, id, settings)); r.Code != core.OK {
		w.t.Fatalf("%s %s: %s", entity, id, r.Detail)
	}
}

// TestCostOfChange checks that a change allocates no more memory among 10,000 objects than among 100, from Apply to the tables.
func TestCostOfChange(t *testing.T) {
	w, size := newWorld(t), 0
	changes := func(i, variant int) []core.Body {
		ip := fmt.Sprintf("10.%d.%d.%d", variant, i/250, i%250+1)
		return []core.Body{
			w.put("account", fmt.Sprint("a", i), fmt.Sprint("type=customer currency=USD rate_table=std max_calls=", variant)),
			w.put("phone", fmt.Sprint(4420000000+i), fmt.Sprint("account=acme max_calls=", variant)),
			w.put("mapping gateway", fmt.Sprint("in", i), "account=acme reply_to=source addrs="+ip),
			w.put("routing gateway", fmt.Sprint("out", i), "account=telco prefixes=44 addrs="+ip),
		}
	}
	cost := func(objects int) (bytes [4]uint64) {
		for ; size < objects/len(bytes); size++ {
			for _, body := range changes(size, 0) {
				if r := w.apply(body); r.Code != core.OK {
					t.Fatal(r.Detail)
				}
			}
		}
		for kind := range bytes {
			var samples []uint64
			for i := range 9 {
				body := changes(i, 1+objects/10_000)[kind]
				w.state.Directory.RouteIndex()
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				r := w.apply(body)
				w.state.Directory.RouteIndex() // as the next call does
				if runtime.ReadMemStats(&after); r.Code != core.OK {
					t.Fatal(r.Detail)
				}
				samples = append(samples, after.TotalAlloc-before.TotalAlloc)
			}
			slices.Sort(samples)
			bytes[kind] = samples[len(samples)/2] // a map that grows spoils single samples
		}
		return bytes
	}
	few, many := cost(100), cost(10_000)
	t.Logf("bytes for an account, a phone, a mapping gateway and a routing gateway: %d among 100 objects, %d among 10,000", few, many)
	for kind := range few {
		if many[kind] > few[kind]*3/2 {
			t.Errorf("change %d allocates %d bytes among 100 objects, but %d among 10,000", kind, few[kind], many[kind])
		}
	}
}

// TestTablesEqualFreshOnes makes random changes to gateways that share addresses. After each, the tables must answer like
// tables that are built from the state, and like tables that have missed the events.
func TestTablesEqualFreshOnes(t *testing.T) {
	w, rng := newWorld(t), rand.New(rand.NewPCG(1, 2))
	pick := func(choices ...string) string { return choices[rng.IntN(len(choices))] + " " }
	late, accepted := w.newKeeper(), 0
	for step := range 1500 {
		id, host := fmt.Sprint("g", rng.IntN(5)), fmt.Sprint("192.0.2.", 1+rng.IntN(3))
		common := pick("", "", "protocol=h323", "protocol=h323 no_tunnelling=true", "reply_to=source", "reply_to=via", "local_port=5070", "local_port=5080")
		var body core.Body
		switch rng.IntN(5) {
		case 0:
			body = &fsm.Delete{Entity: core.SubjectMapping + core.SubjectKind(rng.IntN(2)), ID: id}
		case 1, 2:
			body = w.put("mapping gateway", id, fmt.Sprint("account=acme tech_prefix=", rng.IntN(9), " ", common,
				pick("addrs="+host, "addrs=192.0.2.0/24", "addrs=192.0.2.0/30,"+host, "username="+id), pick("", "", "tls_names="+id+".example")))
		default:
			body = w.put("routing gateway", id, "account=telco prefixes=44 "+common+pick("addrs="+host, "addrs=192.0.2.1,"+host+":5062", "dynamic=true username=r"+id)+
				pick("", "host="+id+".example", "our_name=us"+id+".example", "sources=192.0.2.0/29", "health_check_addr=192.0.2.9", "username=u password=p"))
		}
		if w.apply(body).Code == core.OK {
			accepted++
		}
		fresh := w.newKeeper()
		fresh.FollowAll()
		want := answers(fresh)
		if got := answers(w.keeper); got != want {
			t.Fatalf("after step %d, the tables answer\n%s\ninstead of\n%s", step, got, want)
		}
		if step%10 == 0 {
			if late.FollowAll(); answers(late) != want {
				t.Fatalf("after step %d and lost events, the tables answer\n%s\ninstead of\n%s", step, answers(late), want)
			}
		}
	}
	if accepted < 750 {
		t.Errorf("only %d changes were accepted", accepted)
	}
}

// answers describes what the tables say about all addresses and gateways of the test.
func answers(k *Keeper) string {
	var b strings.Builder
	d := k.Gateways
	fmt.Fprintln(&b, k.Proven(), k.Roaming(), d.HasH323(), d.LocalPorts(), slices.Sorted(slices.Values(d.HostNames())))
	for _, last := range []byte{1, 2, 3, 5, 9} {
		ip := netip.AddrFrom4([4]byte{192, 0, 2, last})
		at := netip.AddrPortFrom(ip, 5060)
		fmt.Fprintln(&b, ip, k.Admission.Known(ip), k.Admission.SenderAt(ip), d.NameAt(ip), d.OurName(ip), d.TLSNames(ip), d.IsRoutingGateway(ip),
			d.H323Options(at, true), d.H323Options(netip.AddrPortFrom(ip, 1720), false), d.LoginAt(at, ""))
		if reply := d.ReplyTo(ip); reply != nil {
			fmt.Fprintln(&b, reply(at, netip.MustParseAddrPort("192.0.2.2:5099")))
		}
		for i := range 5 {
			id := fmt.Sprint("g", i)
			fmt.Fprintln(&b, id, d.Belongs(id, true, ip), d.Belongs(id, false, ip), d.Subscriber(id, true), d.Subscriber(id, false))
		}
	}
	return b.String()
}
