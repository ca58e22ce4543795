package call

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/node/notify/alarm"
)

// The ports of a call are chosen before its first commit, which stores them, and are opened
// when an SDP names them. So a failover target opens the ports that the two sides know,
// however little was committed since: a gateway that has the INVITE takes that of the failover
// target for a repetition, and keeps to the SDP that it has.

// errShare says that a customer's ringing calls have their share of the ports.
var errShare = errors.New("ringing calls of the account have taken their share of the media ports")

// reserve chooses the ports of a call that begins here. There may be none: what that
// means is known with the plan, since the media of some calls goes past us.
func (mp *mediaPath) reserve() {
	if ports, err := mp.listener.relay.Reserve(); err == nil {
		mp.ports = ports
		mp.reserveSecondary(media.A, mp.setup.offer)
	}
}

// keepPorts opens the ports with which the call began in another incarnation of this node, in
// place of those that were chosen now.
func (mp *mediaPath) keepPorts() {
	mp.free()
	if rec, ok := mp.kit.cfg.Records.Call(mp.id); ok {
		if r, err := readInvite(rec.Invite); err == nil {
			mp.salt = r.salt
		}
		mp.takeover.reopenMedia(&rec)
	}
}

// free gives back what the call does not need any more: ports that were never opened,
// and its place among those that ring.
func (mp *mediaPath) free() {
	if mp.ports != [2]uint16{} {
		mp.listener.relay.Free(mp.ports)
		mp.ports = [2]uint16{}
	}
	mp.closeSecondary(func(s *stream) bool { return s.session == nil })
	if mp.rings {
		mp.rings = false
		mp.listener.ringing.leave(mp.plan.Account)
	}
}

// openSession opens the reserved ports.
func (mp *mediaPath) openSession(now time.Time) (*media.Session, error) {
	if mp.ports == [2]uint16{} {
		return nil, media.ErrNoPorts
	}
	if !mp.listener.ringing.enter(mp.plan.Account, mp.listener.relay.Room()) {
		return nil, errShare
	}
	mp.rings = true
	ports := mp.ports
	mp.ports = [2]uint16{}
	session, err := mp.listener.relay.OpenReserved(mp.sessionConfig(), ports)
	if err == nil {
		return session, nil
	}
	// Another program has one of them: a failover target has to know the others.
	mp.note(slog.LevelWarn, "reserved media ports cannot be opened", "err", err)
	if session, err = mp.listener.relay.Open(mp.sessionConfig()); err != nil {
		return nil, err
	}
	state, _ := session.State().AppendBinary(nil) // it never fails
	mp.journal.commit(now, cluster.PriorityUrgent, &calls.UpdateLegs{Call: mp.id, Epoch: mp.epoch, Media: state})
	return session, nil
}

// withoutMedia ends a call that nobody would hear: past us the two sides might not
// reach each other, and would see each other's addresses.
func (mp *mediaPath) withoutMedia(now time.Time, err error) {
	mp.note(slog.LevelDebug, "no media session", "err", err) // the alarm tells once a minute
	mp.count(NoPorts)
	mp.listener.control.noPorts.raise(now, mp.listener.control, alarm.Ports, "refuses calls for want of media ports: "+err.Error())
	mp.count(Failed)
	wait := mp.kit.cfg.RetryAfter
	if errors.Is(err, errShare) {
		wait = 0 // of this customer alone: its trunk is to stay in use
	}
	mp.setup.refuse(503, 34, wait)
	mp.teardown.fail(now, core.EndOverload, 503, 34)
}

// ringing counts the calls of each account that have ports and were not answered: they
// cost nothing, so that one customer could take all ports with them.
type ringing struct {
	mu sync.Mutex // guards by
	by map[string]int
}

// enter counts a call, if its account has fewer than there is room for: one customer
// alone can take half of the ports so, and each one more leaves enough for the next.
func (r *ringing) enter(account string, room int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := r.by[account]; n > 0 && n >= room {
		return false
	}
	if r.by == nil {
		r.by = map[string]int{}
	}
	r.by[account]++
	return true
}

// leave takes a call off.
func (r *ringing) leave(account string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.by[account]--; r.by[account] <= 0 {
		delete(r.by, account)
	}
}

// alarmEvery is the pause between two alarms that say the same.
const alarmEvery = time.Minute

// repeatedAlarm is raised for each of many calls, and reported once a minute.
type repeatedAlarm struct{ pace pace }

func (a *repeatedAlarm) raise(now time.Time, c *Control, kind alarm.Kind, text string) {
	if a.pace.take(now) {
		c.cfg.Observer.Alarm(kind, text)
	}
}
