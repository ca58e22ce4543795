package announce

import (
	"strconv"
	"testing"
	"time"

	"tandem/fsm/core"
	"tandem/media/prompt"
)

func TestRejection(t *testing.T) {
	for code, want := range map[core.Code]string{
		core.NoMoney: "no-balance", core.BadNumber: "unknown-number", core.AccountLimit: "lines-busy",
		core.CalleeBlocked: "blocked", core.CalleeOffline: "unreachable",
		core.UnknownSource: "", core.WrongAddress: "", core.CPSLimit: "", core.Full: "", core.CalleeBusy: "",
	} {
		got := Rejection(code.Refusal())
		if _, err := prompt.Say(got, "", nil); got != want || got != "" && err != nil {
			t.Errorf("%s: %q, %v; want %q", code, got, err, want)
		}
	}
}

func TestSlots(t *testing.T) {
	var s Slots
	now := time.Now()
	take := func(room int) (taken int) {
		for i := range 2 * MaxPerNode {
			if s.Take(strconv.Itoa(i), now, 5*time.Second, room) {
				taken++
			}
		}
		return taken
	}
	if few, rest := take(40), take(10_000); few != 10 || few+rest != MaxPerNode {
		t.Errorf("%d slots with few ports, and %d more with many", few, rest)
	}
	if now = now.Add(5 * time.Second); take(10_000) != MaxPerNode {
		t.Error("the slots have not expired")
	}
}
