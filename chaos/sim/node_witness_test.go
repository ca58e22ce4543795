package sim_test

import (
	"testing"
	"time"

	"tandem/billing"
	"tandem/node/open"
)

// thirdIsWitness makes n3 a witness.
func thirdIsWitness(o *open.Options) {
	if o.Cluster.ID == "n3" {
		o.Witness, o.Addresses = true, nil
	}
}

// TestWitnessStories checks that two full nodes and a witness give the same guarantees as three full nodes.
func TestWitnessStories(t *testing.T) {
	for _, story := range sweep([]struct{ name, schedule string }{
		{"kills", `
			10s  kill leader for 5s
			25s  kill follower for 5s
			40s  kill n3 for 5s
			55s  kill n1 for 5s
			70s  kill n2 for 5s`},
		// Regression: a node with poor links won one election after another, but committed nothing.
		{"poor links", `
			10s  delay leader 150ms for 15s
			35s  drain n1 for 40s
			36s  stall n2 850ms for 39s`},
		{"silence", `
			10s  partition n1|n2,n3 for 10s
			28s  partition n1,n3|n2,n3 for 10s
			46s  partition n3|n1,n2 for 10s
			64s  cut n2>n1 for 10s`},
	}) {
		t.Run(story.name, func(t *testing.T) {
			plan := schedule(t, story.schedule)
			oneSeed(t, func(t *testing.T, seed uint64) {
				d := newDay(t, seed, wires[0].link, thirdIsWitness)
				d.provision(100 * billing.Unit)
				d.errands = []backgroundTask{d.probe}
				d.run(plan, usual(90*time.Second)...)
			})
		})
	}
}

// oneLink is a schedule that cuts the link between each pair of nodes, while the third node reaches both.
const oneLink = `
	10s  partition n1,n3|n2,n3 for 10s
	35s  partition n1,n2|n3,n2 for 10s
	60s  partition n2,n1|n3,n1 for 10s`
