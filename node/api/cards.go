package api

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"math/big"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"tandem/fsm"
	"tandem/fsm/cards"
	"tandem/fsm/core"
	"tandem/fsm/ivr"
	"tandem/fsm/menu"
	"tandem/fsm/number"
	"tandem/media"
	"tandem/media/prompt"
	"tandem/node/api/internal/openapi"
	"tandem/node/api/internal/problem"
	"tandem/node/api/view"
	"tandem/node/client"
)

func (s *server) addMenus(api huma.API) {
	// Only administrators may edit voice menus. A menu makes the nodes send HTTP requests to any URL that it names, and
	// those requests come from inside the private network.
	resource[*menu.Menu, client.MenuSettings, client.Menu]{
		server: s, tag: "menus", roles: []string{client.RoleAdmin}, prepare: s.prepareMenu,
	}.serve(api)
	try := openapi.Operation(api, http.MethodGet, "/menus/{id}/trial", "try-menu", "Try a voice menu without a call")
	try.Description = "Nothing is dialled, requested or charged. Every PIN is accepted, and balances are examples."
	openapi.Register(api, openapi.Tagged("menus", try), s.tryMenu)
	// Editing needs the billing role, because an access number decides which account pays for calls made through it.
	resource[*ivr.AccessNumber, client.AccessNumberSettings, client.AccessNumber]{
		server: s, tag: "menus", roles: []string{client.RoleBilling},
	}.serve(api)
}

// checkSteps rejects new steps that dial something other than a number, and a menu that names a missing sound. It skips
// values with placeholders, because they are known only during a call.
func (s *server) checkSteps(m *menu.Menu, given map[string]any) (err error) {
	for _, step := range m.Steps {
		if given["steps"] == nil || step.Action != menu.Dial || step.Value == "" || strings.Contains(step.Value, "{") {
			continue
		}
		if n, invalid := number.Normalise(step.Value); invalid != nil || n.Digits == "" {
			return problem.BadField("body.steps", "", "step %q cannot dial %q: enter a number, such as 442079460001", step.Name, step.Value)
		}
	}
	s.cfg.State.View(func(st *fsm.State) {
		uploads := func(id string) media.Sound {
			sound, _ := st.Calls.Sound(id)
			return media.Sound(sound.Audio)
		}
		for _, step := range m.Steps {
			for item := range strings.FieldsSeq(step.Say) {
				if _, why := prompt.Say(item, "", uploads); why != nil && !strings.Contains(item, "{") {
					err = problem.BadField("body.steps", step.Say, "step %q: %v", step.Name, why)
					return
				}
			}
		}
	})
	return err
}

func (s *server) addCards(api huma.API) {
	billing := []string{client.RoleBilling}
	resource[*cards.Batch, client.CardBatchSettings, client.CardBatch]{
		server: s, tag: "cards", roles: billing,
		status: func(_ *fsm.State, b *cards.Batch, out *client.CardBatch) { out.Cards = b.Cards },
		detail: func(st *fsm.State, b *cards.Batch, out *client.CardBatch) {
			sum := new(client.CardIncome)
			for _, u := range st.Cards.Usage(b.ID, s.logTime(st)) {
				*sum = client.CardIncome{
					Balance: sum.Balance.Plus(u.Balance), Spent: sum.Spent.Plus(u.Spent),
					Redeemed: sum.Redeemed.Plus(u.Redeemed), Lapsed: sum.Lapsed.Plus(u.Lapsed),
				}
			}
			out.Income = sum
		},
	}.serve(api)
	resource[*cards.BoundNumber, client.BoundNumberSettings, client.BoundNumber]{server: s, tag: "cards", roles: billing}.serve(api)
	op := func(method, path, id, summary string, roles ...string) huma.Operation {
		return openapi.Tagged("cards", openapi.Operation(api, method, path, id, summary, roles...))
	}
	generate := op(http.MethodPost, "/card-batches/{id}/cards", "generate-cards", "Add inactive cards to a batch, and export their PINs", billing...)
	generate.Description = "The PINs are stored only as hashes, so this response is their only copy. If it is lost, expire the cards. "
	openapi.Register(api, openapi.Once(generate), s.generateCards)
	openapi.Register(api, op(http.MethodGet, "/card-batches/{id}/cards", "list-cards", "List the cards of a batch with their income"), s.listCards)
	openapi.Register(api, op(http.MethodPost, "/card-batches/{id}/status", "set-card-status", "Activate, lock or expire cards", billing...), s.setCardStatus)
	openapi.Register(api, openapi.Once(op(http.MethodPost, "/accounts/{id}/card-payments", "redeem-card", "Top up an account from a calling card", billing...)), s.redeemCard)
}

type generateCards struct {
	Named
	Keyed
	Body client.CardOrder
}

// newPIN returns a random PIN. Its first digit is not 0, because spreadsheets drop leading zeros.
func newPIN() string {
	lowest := new(big.Int).Exp(big.NewInt(10), big.NewInt(menu.PINLength-1), nil)
	n, _ := rand.Int(rand.Reader, new(big.Int).Mul(lowest, big.NewInt(9))) // never fails
	return n.Add(n, lowest).String()
}

func (s *server) generateCards(ctx context.Context, in *generateCards) (*object[client.NewCards], error) {
	if err := needKey(in.Key); err != nil {
		return nil, err
	}
	b, made := &cards.Generate{Batch: in.ID}, make([]client.NewCard, in.Body.Count)
	for i := range made {
		made[i].PIN = newPIN()
	}
	s.cfg.State.View(func(st *fsm.State) {
		for _, c := range made {
			b.PINs = append(b.PINs, st.Cards.HashPIN(c.PIN))
		}
	})
	digest := sha256.Sum256(fmt.Appendf(nil, "cards %s %d", in.ID, in.Body.Count))
	r, err := s.commitAs(ctx, in.Key, fsm.Change{Request: core.Hash(digest[:])}, b)
	if err != nil {
		return nil, err
	}
	stored := false
	s.cfg.State.View(func(st *fsm.State) { stored = st.Cards.WithPIN(b.PINs[0]) != nil })
	if !stored { // a retry: the first request has created the cards, with other PINs
		return nil, problem.New(http.StatusConflict, client.CodeConflict,
			"cards %d to %d were already generated by this request, and their PINs cannot be shown again: expire these cards and generate new cards",
			r.Count, r.Count+uint64(len(made))-1)
	}
	for i := range made {
		made[i].Serial = uint32(r.Count) + uint32(i)
		made[i].ID = cards.ID(in.ID, made[i].Serial)
	}
	return &object[client.NewCards]{Index: r.Index, Body: client.NewCards{Items: made, Index: r.Index}}, nil
}

func (s *server) listCards(ctx context.Context, in *listNamed) (*page[client.Card], error) {
	about := core.Subject{Kind: core.SubjectCardBatch, ID: in.ID}
	var batch *cards.Batch
	var all []cards.Usage
	var index uint64
	s.cfg.State.View(func(st *fsm.State) {
		batch, _ = st.Record(about).(*cards.Batch)
		all, index = st.Cards.Usage(in.ID, s.logTime(st)), st.Index()
	})
	if batch == nil {
		return nil, problem.Missing(about)
	}
	all, next := all[min(pageSequence(ctx), uint64(len(all))):], "" // serial numbers start at 1 and have no gaps
	if len(all) > in.Limit {
		all, next = all[:in.Limit], sequenceKey(uint64(all[in.Limit-1].Serial))
	}
	items := make([]client.Card, len(all))
	for i, u := range all {
		items[i] = client.Card{
			ID: u.ID(), Serial: u.Serial, Status: u.Status.String(), FirstUsed: view.Time(u.Opened), Caller: u.Caller, Currency: batch.Currency,
			CardIncome: client.CardIncome{Balance: u.Balance, Spent: u.Spent, Redeemed: u.Redeemed, Lapsed: u.Lapsed},
		}
		if u.Opened != 0 {
			items[i].Account = u.Account()
		}
	}
	return listed(ctx, items, next, index), nil
}

type setCardStatus struct {
	Named
	Keyed
	Body client.CardStatus
}

func (s *server) setCardStatus(ctx context.Context, in *setCardStatus) (*object[client.Done], error) {
	status := slices.Index([]string{cards.Inactive: "inactive", cards.Active: "active", cards.Expired: "expired"}, in.Body.Status)
	return s.commitAndConfirm(ctx, in.Key, &cards.SetStatus{Batch: in.ID, First: in.Body.First, Last: in.Body.Last, Status: cards.Status(status)})
}

type redeemCard struct {
	Named
	Keyed
	Body client.Redemption
}

func (s *server) redeemCard(ctx context.Context, in *redeemCard) (*object[client.Done], error) {
	if err := needKey(in.Key); err != nil {
		return nil, err
	}
	b := &cards.Redeem{Account: in.ID, Actor: actorOf(requesterFrom(ctx).token)}
	s.cfg.State.View(func(st *fsm.State) {
		b.PIN = st.Cards.HashPIN(strings.NewReplacer(" ", "", "-", "").Replace(in.Body.PIN))
	})
	return s.commitAndConfirm(ctx, in.Key, b)
}
