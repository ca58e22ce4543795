// Package chaos defines faults and their schedules, the history that outside observers record during a run, and the
// checkers that verify the product's guarantees against that history.
//
// Everything here is a plain value. The package never kills, cuts or delays anything itself. Package chaos/sim applies
// a [Schedule] to a cluster in one process, and chaos/live applies it to real processes. The [History] of either run is
// passed to [Check].
//
//	plan := chaos.Plan(7, chaos.PlanConfig{Nodes: []string{"n1", "n2", "n3"}})
//	fmt.Println(plan)              // one fault per line; ParseSchedule reads it back
//	...
//	for _, v := range chaos.Check(history) {
//		t.Error(v)
//	}
package chaos
