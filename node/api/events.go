package api

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"tandem/node/api/openapi"
	"tandem/node/api/problem"
	"tandem/node/client"
	"tandem/node/data/events"
)

const (
	maxStreams   = 64 // on one node
	streamEvery  = 100 * time.Millisecond
	streamStalls = 3 * time.Second // a reader that takes nothing for so long has to connect again
)

func (s clusterAPI) addEvents(api huma.API) {
	op := openapi.Tagged("sinks", openapi.Operation(api, http.MethodGet, "/events", "follow-events", "Follow calls, balances, phones and alarms",
		client.RoleOperator, client.RoleBilling, client.RoleAuditor))
	op.Responses["200"] = &huma.Response{
		Description: "Server-sent events, each with one of these as its data. Any node continues after the last id",
		Content: map[string]*huma.MediaType{
			client.EventStreamType: {Schema: api.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[client.Event](), true, "")},
		},
	}
	huma.Register(api, op, s.followEvents)
}

type followEvents struct {
	Reading
	Topics   []string `query:"topics" enum:"call,balance,charge,phone,alarm" maxItems:"5" doc:"Default: all"`
	Accounts []string `query:"accounts" maxItems:"256" doc:"Default: all"`
	After    string   `query:"after" maxLength:"64" doc:"Id of the last event that you have; default: from now on"`
	Last     string   `header:"Last-Event-ID" maxLength:"64" doc:"The same, as clients send it when they reconnect"`
}

func (s clusterAPI) followEvents(_ context.Context, in *followEvents) (*huma.StreamResponse, error) {
	if s.cfg.Events == nil {
		return nil, problem.NotFound("a stream of events").WithHint("ask another node")
	}
	id := cmp.Or(in.Last, in.After, s.cfg.Events.End().String())
	after, ok := events.ParsePosition(id)
	if !ok {
		return nil, problem.BadField("query.after", id, "is no id of an event")
	}
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		defer s.streams.Add(-1)
		if s.streams.Add(1) > maxStreams {
			p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "this node serves %d streams already", maxStreams).WithHint("close one, or ask another node")
			p.RetryAfter = retryAfter
			s.refuse(ctx, p)
			return
		}
		ctx.SetHeader("Content-Type", client.EventStreamType)
		ctx.SetHeader("X-Accel-Buffering", "no") // or nginx holds events back
		s.stream(ctx, after, events.Filter{Topics: in.Topics, Accounts: in.Accounts})
	}}, nil
}

// stream ends when the reader goes or loses the right to read, and when this node stops or
// loses touch with the cluster, since silence would then not mean that nothing happens.
func (s clusterAPI) stream(ctx huma.Context, after events.Position, filter events.Filter) {
	_, w := humago.Unwrap(ctx)
	who := asking(ctx.Context())
	var written time.Time
	for !s.cfg.Events.Closed() && s.identify(&who, ctx.Operation()) == nil {
		end := s.cfg.Events.End()
		list, next := s.cfg.Events.Read(after, filter)
		if len(list) > 0 || time.Since(written) >= client.EventHeartbeat {
			if writeEvents(w, list, next) != nil || len(list) == 0 && s.cfg.Cluster.Status().Leader == "" {
				return
			}
			written = time.Now()
		}
		pause := streamEvery
		if after = next; next.Index < end.Index {
			pause = 0
		}
		select {
		case <-ctx.Context().Done():
			return
		case <-time.After(pause):
		}
	}
}

// writeEvents ends with a message without data, which only moves the reader's last id.
func writeEvents(w http.ResponseWriter, list []client.Event, next events.Position) error {
	var text []byte
	for i := range list {
		data, err := json.Marshal(&list[i])
		if err != nil {
			return err
		}
		text = fmt.Appendf(text, "id: %s\ndata: %s\n\n", list[i].ID, data)
	}
	control := http.NewResponseController(w)
	if err := control.SetWriteDeadline(time.Now().Add(streamStalls)); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%sid: %s\n\n", text, next)
	return cmp.Or(err, control.Flush(), control.SetWriteDeadline(time.Time{}))
}
