package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"tandem/fsm/access"
)

func TestQueuedFilesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, arrived := &server{turns: newTurns()}, make(chan struct{})
		upload := func(token, agent string, want int) {
			ctx := context.WithValue(t.Context(), askerKey{}, asker{token: access.Token{ID: token, Role: access.RoleAgent, Agent: agent}})
			r, w := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", nil), httptest.NewRecorder()
			go func() {
				s.inTurn(humago.NewContext(&huma.Operation{}, r, w), func(huma.Context) { <-arrived })
				if w.Code != want {
					t.Errorf("token %s: status %d, want %d", token, w.Code, want)
				}
			}()
			synctest.Wait()
		}
		for range maxQueuedFiles {
			upload("a", "north", http.StatusOK)
		}
		upload("b", "north", http.StatusTooManyRequests)
		upload("c", "south", http.StatusOK)
		close(arrived)
		synctest.Wait()
		upload("d", "north", http.StatusOK)
	})
}
