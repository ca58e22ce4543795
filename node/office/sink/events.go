package sink

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"tandem/fsm/exports"
	"tandem/node/client"
	"tandem/node/data/events"
	"tandem/node/notify/webhook"
)

const (
	eventsEvery = 250 * time.Millisecond
	// quietEntries is the number of log entries without events after which the sink's cursor is advanced anyway.
	// Advancing the cursor after every entry would loop forever, because committing the cursor creates another entry.
	quietEntries = 64
)

// eventStream posts the node's events as {"events": [...]}.
type eventStream struct{ cfg *Config }

func (s eventStream) deliver(ctx context.Context, k *exports.Sink, attempt int) (step, error) {
	end := s.cfg.Events.End()
	after := events.Position{Generation: end.Generation, Index: k.Progress.Cursor}
	list, next := s.cfg.Events.Read(after, events.Filter{Topics: k.Topics, Accounts: k.Accounts})
	done := step{cursor: next.Index, delivered: len(list), more: next.Index < end.Index}
	if len(list) == 0 {
		if !done.more && next.Index-after.Index < quietEntries {
			done.cursor = after.Index
		}
		return done, nil
	}
	if list[0].Type == client.EventGap {
		done.lost = 1
	}
	config, err := s.cfg.targetOf(k)
	if err != nil {
		return done, err
	}
	body, err := json.Marshal(map[string]any{"events": list})
	if err != nil {
		return done, err
	}
	id := fmt.Sprintf("events_%s_%s", list[0].ID, list[len(list)-1].ID)
	return done, config.Endpoint().Post(ctx, webhook.Message{ID: id, Attempt: attempt, Body: body})
}

func (eventStream) close() {}
