package sim_test

import (
	"testing"
	"time"

	"tandem/billing"
)

// TestNodeStories runs the whole product through fixed schedules of faults under ordinary traffic. Answered calls must
// continue and be charged once, unanswered calls must be free, and no call or reservation may be left over.
func TestNodeStories(t *testing.T) {
	for _, story := range sweep([]struct{ name, schedule string }{
		{"everything", `
			10s  kill leader for 4s
			25s  kill follower for 4s
			40s  power all for 3s
			60s  partition leader|n1,n2,n3 for 5s`},
		{"each alone", `
			10s  partition n1|n2,n3 for 6s
			30s  partition n2|n1,n3 for 6s
			50s  partition n3|n1,n2 for 6s
			70s  partition n1|n2|n3 for 6s`},
		{"one way", `
			10s  cut n1>n2 for 6s
			25s  cut n2>n3 for 6s
			40s  cut n3>n1 for 6s
			55s  cut n1>n3 for 6s
			70s  cut n2>n1 for 6s`},
		// Regression: a node that could not reach the leader lost its calls when their quotas ran out.
		{"one link", oneLink},
		// Regression: an isolated node gave up on calls whose start was committed after it returned. Their money stayed
		// reserved forever.
		{"late starts", `10s partition leader|n1,n2,n3 for 5s`},
		// Regression: answers that were committed late were charged to callers who had already received 504.
		{"late answers", `
			10s  hangdisk leader for 6s
			30s  hangdisk all for 6s`},
		// Regression: nodes answered 481 to the BYEs of calls that they had not read from the log yet.
		{"early requests", `
			10s  power all for 4s
			30s  power all for 200ms
			50s  power all for 8s`},
		// Regression: calls whose customers had given up retransmitting the BYE were charged until the node returned.
		{"long absence", `10s kill follower for 75s`},
		{"clocks", `
			10s  clock n1 1h for 20s
			35s  clock leader -1h for 20s
			60s  clock all 30m for 10s`},
		{"frozen", `
			10s  pause leader for 500ms
			25s  pause leader for 4s
			45s  pause follower for 4s
			65s  pause all for 3s`},
		{"two at once", `
			10s  kill leader for 6s
			12s  kill follower for 6s
			35s  partition leader|n1,n2,n3 for 6s
			37s  kill leader for 6s
			60s  power n1,n2 for 4s`},
		{"flapping", `
			10s    partition leader|n1,n2,n3 for 300ms
			10.6s  partition leader|n1,n2,n3 for 300ms
			11.2s  partition leader|n1,n2,n3 for 300ms
			11.8s  cut n1>n2 for 300ms
			12.4s  cut n2>n1 for 300ms
			13s    partition n1|n2|n3 for 300ms
			40s    transfer leader
			40.1s  kill leader for 200ms
			41s    transfer leader
			41.1s  power all for 100ms`},
		{"disks", `
			10s  slowdisk leader 300ms for 10s
			30s  slowdisk all 100ms for 10s
			50s  hangdisk follower for 8s`},
		{"full disks", `
			10s  fulldisk follower for 8s
			30s  fulldisk leader for 8s
			50s  fulldisk all for 4s`},
		{"lost disks", `
			10s  liedisk follower for 10s
			35s  corrupt follower for 4s`},
		{"members", `
			10s  remove follower for 6s
			50s  transfer leader`},
	}) {
		t.Run(story.name, func(t *testing.T) {
			plan := schedule(t, story.schedule)
			last := plan[len(plan)-1]
			oneSeed(t, func(t *testing.T, seed uint64) {
				d := newDay(t, seed, wires[0].link)
				d.provision(100 * billing.Unit)
				d.errands = []backgroundTask{d.probe}
				d.run(plan, usual(last.At+last.For+15*time.Second)...)
			})
		})
	}
}
