package api

import (
	"context"
	"strings"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/menu"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
)

type tryMenu struct {
	Reading
	Named
	Caller string `query:"caller" maxLength:"32" pattern:"^[0-9]*$" doc:"The number that replaces the placeholder {caller}"`
	Inputs string `query:"inputs" maxLength:"1024" doc:"One input for each time that the menu waits, separated by commas: keys such as 12#, an HTTP response, timeout, or the outcome of a dialled call (answered, busy or no-answer)"`
}

// menuWaits names the waits that a trial reports in client.MenuEvent.Then.
var menuWaits = map[menu.Wait]string{
	menu.Reading: "read", menu.Asking: "ask", menu.Talking: "dial", menu.Echoing: "echo", menu.Ending: "hangup",
}

func (s *server) tryMenu(ctx context.Context, in *tryMenu) (*page[client.MenuEvent], error) {
	about := core.Subject{Kind: core.SubjectMenu, ID: in.ID}
	var m *menu.Menu
	var index uint64
	s.cfg.State.View(func(st *fsm.State) {
		m, _ = st.Record(about).(*menu.Menu)
		index = st.Index()
	})
	if m == nil {
		return nil, problem.Missing(about)
	}
	s.hideURLs(ctx, m)
	passed, err := m.Try(in.Caller, strings.FieldsFunc(in.Inputs, func(r rune) bool { return r == ',' }))
	if err != nil {
		return nil, problem.BadField("query.inputs", in.Inputs, "%v", err)
	}
	var events []client.MenuEvent
	for _, d := range passed {
		switch then := menuWaits[d.Wait]; {
		case d.Keys != "": // the same step has read another key
			events[len(events)-1].Value = d.Keys
		case then != "":
			events = append(events, client.MenuEvent{Step: d.Step, Say: d.Say, Then: then, Value: d.Target})
		case d.Say != "":
			events = append(events, client.MenuEvent{Step: d.Step, Say: d.Say, Then: "continue"})
		}
	}
	return singlePage(events, index), nil
}
