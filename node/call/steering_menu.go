package call

import (
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ivr"
	"tandem/fsm/menu"
	"tandem/media"
)

// doubleHash is the maximum pause between the two key presses of "##", which ends a call placed through a voice menu.
const doubleHash = 2 * time.Second

// keyRetry is the delay before a menu input that failed to commit is proposed again.
const keyRetry = 500 * time.Millisecond

// conversation holds the local, unreplicated state of a call's voice menu. The state machine runs the menu. The node
// that owns the call only plays the menu's phrases, and reports key presses and timeouts one at a time.
type conversation struct {
	dialogue *menu.Dialogue // from the record; nil if the party is in no menu
	said     calls.Playback // the dialogue's phrase, with its length
	keys     []keyPress     // keys that are not committed yet, oldest first
	input    *ivr.Continue  // the input whose result is not known yet
	retryAt  time.Time      // when to propose input again; zero while it is in progress
	hashAt   time.Time      // when the party pressed #, if that was its latest key
}

// keyPress is a DTMF key press in a voice menu that has not been committed to the log yet.
type keyPress struct {
	key  byte
	info *peer // the INFO that carried the key. Its 200 waits, so that a new owner gets the retransmission.
}

// converse plays the current IVR prompt, which began at the given time, and reports a timeout if no key is pressed.
func (st *steering) converse(now, since time.Time) {
	m, d := &st.orders.menu, st.orders.menu.dialogue
	if m.said.Sound != d.Say || m.said.Since != d.Since {
		m.said = calls.Playback{Sound: d.Say, To: ^st.vacancy, Since: d.Since, Length: st.sound(d.Say).Length()}
	}
	played := since.Add(m.said.Length)
	// Keys pressed during a node failover are lost, so the timeout starts again after the failover.
	switch due := later(played, st.presence.Facts().Adopted).Add(d.InputTimeout); {
	case due.After(now):
		st.followAt.set(due)
	case d.Wait == menu.Ending:
		st.teardown.finish(now, &calls.EndCall{
			How: calls.EndDecision, Reason: core.EndNormal, By: core.ByServer, Detail: "the menu has ended",
			Idle: st.legs[partyWithout(st.vacancy)].absentFor(now),
		}, now)
		return
	case m.input == nil && len(m.keys) == 0:
		st.proposeInput(now, &ivr.Continue{Seq: d.Seq})
	}
	st.play(now, m.said, played)
}

// pressed handles a DTMF key press during a voice menu. It returns false if the key is not meant for the menu.
func (st *steering) pressed(now time.Time, from media.Side, d media.Digit, info *peer) bool {
	if st.passKey(d) || st.orders == nil || st.orders.menu.dialogue == nil || st.legs[from].vacant() || st.phase != talking || !menu.IsKey(d.Key) {
		return false
	}
	m := &st.orders.menu
	if m.dialogue.Wait == menu.Talking && (d.Key != '#' || now.Sub(m.hashAt) > doubleHash) {
		if m.hashAt = (time.Time{}); d.Key == '#' {
			m.hashAt = now
		}
		return false
	}
	if len(m.keys) >= maxWaitingKeys {
		st.count(MenuKeysDropped)
		return false
	}
	st.count(MenuKeys)
	m.keys, m.hashAt = append(m.keys, keyPress{d.Key, info}), time.Time{}
	st.follow(now)
	return true
}

// reportKey proposes the next DTMF key to the state machine, or retries an input whose commit has failed.
func (st *steering) reportKey(now time.Time) {
	switch m := &st.orders.menu; {
	case st.phase != talking || m.dialogue == nil:
	case m.input == nil && len(m.keys) > 0:
		input := &ivr.Continue{Seq: m.dialogue.Seq, Input: menu.Input{Key: m.keys[0].key}}
		if info := m.keys[0].info; info != nil {
			input.Info = info.req.CSeq + 1
		}
		st.proposeInput(now, input)
	case m.retryAt.After(now):
		st.followAt.set(m.retryAt)
	case !m.retryAt.IsZero():
		st.proposeInput(now, m.input) // with the same Seq, so that it counts once
	}
}

func (st *steering) proposeInput(now time.Time, input *ivr.Continue) {
	body := *input
	body.Call, body.Epoch = st.id, st.epoch
	st.orders.menu.input, st.orders.menu.retryAt = input, time.Time{}
	st.journal.propose(cluster.PriorityExtend, &body, now, now.Add(st.kit.cfg.CommitWait))
}

// continued handles the result of the command that reported a key press or an input timeout in a voice menu.
func (st *steering) continued(now time.Time, ev committed) {
	switch m, code := &st.orders.menu, ev.result.Code; {
	case st.phase != talking:
	case ev.err == nil && code == core.StaleEpoch:
		st.drop()
	case ev.err != nil || code != core.OK && code != core.Outdated && code != core.Invalid:
		m.retryAt = now.Add(keyRetry)
	case m.input.Key == 0:
		m.input = nil
	default:
		if info := m.keys[0].info; info != nil {
			st.do(respond{info.tx, info.req.Response(200, "")})
		}
		m.input, m.keys = nil, m.keys[1:]
	}
	st.follow(now)
}

// menuMode returns what the call's voice menu does with key presses. While the party talks, the menu waits for "##".
func (st *steering) menuMode() media.MenuMode {
	switch {
	case st.agent() != nil:
		return media.MenuWatches
	case st.orders == nil || st.orders.menu.dialogue == nil:
		return media.MenuNone
	case st.orders.menu.dialogue.Wait == menu.Talking:
		return media.MenuWatches
	}
	return media.MenuTakes
}
