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

	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/privacy"
	"tandem/node/client"
	"tandem/node/data/events"
)

const (
	maxStreams   = 64 // event streams per node
	streamEvery  = 100 * time.Millisecond
	streamStalls = 3 * time.Second // a client that reads nothing for this long is disconnected
)

func (s *server) addEvents(api huma.API) {
	op := openapi.Tagged("sinks", openapi.Operation(api, http.MethodGet, "/events", "follow-events", "Stream events about calls, balances, phones and alarms",
		client.RoleOperator, client.RoleBilling, client.RoleAuditor))
	op.Responses["200"] = &huma.Response{
		Description: "Server-sent events. The data of each event is one of these objects. To resume on any node, send the id of the last event.",
		Content: map[string]*huma.MediaType{
			client.EventStreamType: {Schema: api.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[client.Event](), true, "")},
		},
	}
	huma.Register(api, op, s.followEvents)
}

type followEvents struct {
	Reading
	Topics   []string `query:"topics" enum:"call,balance,charge,phone,alarm,invoice,did" maxItems:"7" doc:"Only events of these topics; default: all"`
	Accounts []string `query:"accounts" maxItems:"256" doc:"Only events of these accounts; default: all"`
	After    string   `query:"after" maxLength:"64" doc:"ID of the last event that you have; default: start with new events"`
	Last     string   `header:"Last-Event-ID" maxLength:"64" doc:"Same as after; browsers send this header when they reconnect"`
}

func (s *server) followEvents(_ context.Context, in *followEvents) (*huma.StreamResponse, error) {
	if s.cfg.Events == nil {
		return nil, problem.NotFound("event stream").WithHint("use another node")
	}
	id := cmp.Or(in.Last, in.After, s.cfg.Events.End().String())
	after, ok := events.ParsePosition(id)
	if !ok {
		return nil, problem.BadField("query.after", id, "is not an event id")
	}
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		defer s.streams.Add(-1)
		if s.streams.Add(1) > maxStreams {
			p := problem.New(http.StatusTooManyRequests, client.CodeRateLimited, "this node is already serving %d event streams", maxStreams).WithHint("close one of the open event streams, or connect to another node")
			p.RetryAfter = retryAfter
			s.refuse(ctx, p)
			return
		}
		ctx.SetHeader("Content-Type", client.EventStreamType)
		ctx.SetHeader("X-Accel-Buffering", "no") // otherwise nginx buffers the events
		s.stream(ctx, after, events.Filter{Topics: in.Topics, Accounts: in.Accounts})
	}}, nil
}

// stream sends events until the client disconnects or loses permission, or until this node stops or loses contact with
// the cluster. An isolated node ends the stream, because its silence would wrongly suggest that nothing is happening.
func (s *server) stream(ctx huma.Context, after events.Position, filter events.Filter) {
	_, w := humago.Unwrap(ctx)
	who := requesterFrom(ctx.Context())
	var written time.Time
	for !s.cfg.Events.Closed() && s.identify(&who, ctx.Operation()) == nil {
		end := s.cfg.Events.End()
		list, next := s.cfg.Events.Read(after, filter)
		if who.token.HideNumbers {
			list = privacy.Mask(list)
		}
		if len(list) > 0 || time.Since(written) >= client.EventHeartbeat {
			if writeEvents(w, list, next) != nil || len(list) == 0 && s.cfg.Cluster.Status().Leader == "" {
				return
			}
			written = time.Now()
		}
		pause := streamEvery
		after = next
		if next.Index < end.Index {
			pause = 0
		}
		select {
		case <-ctx.Context().Done():
			return
		case <-time.After(pause):
		}
	}
}

// writeEvents writes the events, followed by a message without data that only updates the client's last event ID.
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
