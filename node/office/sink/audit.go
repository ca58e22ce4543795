package sink

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"tandem/fsm"
	"tandem/fsm/access"
	"tandem/fsm/exports"
	"tandem/fsm/history"
	"tandem/node/client"
	"tandem/node/notify/webhook"
)

// auditBatch is the maximum number of audit trail entries in one request.
const auditBatch = 100

// auditStream posts the audit trail, oldest change first, as {"changes": [...]}.
type auditStream struct{ cfg *Config }

func (s auditStream) deliver(ctx context.Context, k *exports.Sink, attempt int) (step, error) {
	var backlog uint64
	s.cfg.Node.View(func(st *fsm.State) { backlog = st.Exports.SinkBacklog(k) })
	cursor := k.Progress.Cursor
	if backlog == 0 {
		return step{cursor: cursor}, nil
	}
	if lost := min(s.cfg.CDRs.LostThrough(history.Audit, cursor)-cursor, backlog); lost > 0 {
		return step{cursor: cursor + lost, lost: lost, more: lost < backlog}, nil
	}
	last := cursor + 1
	for last < cursor+min(backlog, auditBatch) && s.cfg.CDRs.LostThrough(history.Audit, last) == last {
		last++
	}
	var list []client.AuditedChange
	err := s.cfg.CDRs.Changes(ctx, last, func(a *access.Audited) bool {
		list = append(list, s.cfg.ShowChange(a))
		return a.Seq > cursor+1
	})
	if err != nil {
		return step{}, err
	}
	if uint64(len(list)) != last-cursor {
		return step{}, fmt.Errorf("change %d of the audit trail is missing on this node; if it is missing on all nodes, create the sink again", last-uint64(len(list)))
	}
	slices.Reverse(list)
	config, err := s.cfg.targetOf(k)
	if err != nil {
		return step{}, err
	}
	body, err := json.Marshal(map[string]any{"changes": list})
	if err != nil {
		return step{}, err
	}
	message := webhook.Message{ID: fmt.Sprintf("changes_%d_%s", cursor+1, list[len(list)-1].Hash), Attempt: attempt, Body: body}
	return step{cursor: last, delivered: len(list), more: last < cursor+backlog}, config.Endpoint().Post(ctx, message)
}

func (auditStream) close() {}
