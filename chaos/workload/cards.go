package workload

import (
	"fmt"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cards"
	"tandem/fsm/core"
)

// sellCards generates and activates three calling cards. It binds a caller number to the first card, redeems the second
// card to top up the first, and sometimes expires the third card.
func (g *Generator) sellCards(s *fsm.State) []core.Body {
	batch, ok := s.Record(g.item(core.SubjectCardBatch).subject()).(*cards.Batch)
	if !ok {
		return nil
	}
	generate, first := &cards.Generate{Batch: batch.ID}, cards.Card{Batch: batch.ID, Serial: batch.Cards + 1}
	for range 3 {
		generate.PINs = append(generate.PINs, s.Cards.HashPIN(fmt.Sprintf("%014d", g.unique())))
	}
	return []core.Body{
		generate, &cards.SetStatus{Batch: batch.ID, Status: cards.Active},
		&fsm.Put{Record: &cards.BoundNumber{Number: fmt.Sprintf("4930%c000001", orderedMark), Card: first.ID()}},
		&cards.Redeem{PIN: generate.PINs[1], Account: first.Account()},
		&cards.SetStatus{Batch: batch.ID, First: pick(g, 1, first.Serial+2), Status: pick(g, cards.Inactive, cards.Expired)},
	}
}

// requestCallback reports a missed call from a number that is bound to a calling card. The switch calls the number
// back, and plays it a menu.
func (g *Generator) requestCallback(*fsm.State) []core.Body {
	var id core.CallID
	copy(id[:], fmt.Sprint("missed", g.unique()))
	caller := fmt.Sprintf("%s%c000001", pick(g, "4420", "4420", "4930"), orderedMark)
	return []core.Body{&calls.StartCall{Call: id, Source: Source(0), SourceVia: "udp", Caller: caller, Callee: "4420800"}}
}
