package api

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"tandem/fsm/access"
	"tandem/node/api/internal/intake"
)

func TestQueuedFilesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, arrived := &server{log: slog.New(slog.DiscardHandler), turns: intake.NewTurns()}, make(chan struct{})
		upload := func(token, reseller string, want int) {
			ctx := context.WithValue(t.Context(), requesterKey{}, requester{token: access.Token{ID: token, Role: access.RoleReseller, Reseller: reseller}})
			r, w := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", nil), httptest.NewRecorder()
			go func() {
				s.inTurn(humago.NewContext(&huma.Operation{}, r, w), func(huma.Context) { <-arrived })
				if w.Code != want {
					t.Errorf("token %s: status %d, want %d", token, w.Code, want)
				}
			}()
			synctest.Wait()
		}
		for range intake.MaxQueuedFiles {
			upload("a", "north", http.StatusOK)
		}
		upload("b", "north", http.StatusTooManyRequests)
		upload("c", "south", http.StatusOK)
		close(arrived)
		synctest.Wait()
		upload("d", "north", http.StatusOK)
	})
}

// A customer or reseller that stalls during an upload or a response does not keep others waiting.
func TestStalledTenantHoldsNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, served := &server{log: slog.New(slog.DiscardHandler), turns: intake.NewTurns()}, make(chan string, 3)
		neverSent, sender := io.Pipe()
		defer sender.Close()
		upload := func(reseller string, body io.Reader) {
			ctx := context.WithValue(context.Background(), requesterKey{}, requester{token: access.Token{Role: access.RoleReseller, Reseller: reseller}})
			r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/", body)
			go s.inTurn(humago.NewContext(&huma.Operation{}, r, httptest.NewRecorder()), func(c huma.Context) {
				_, _ = io.Copy(io.Discard, r.Body)
				served <- reseller
				c.SetStatus(http.StatusOK)
				<-t.Context().Done()
			})
			synctest.Wait()
		}
		upload("sends nothing", neverSent)
		upload("reads nothing", nil)
		upload("honest", nil)
		if len(served) != 2 {
			t.Errorf("%d tenants were served, want 2", len(served))
		}
	})
}
