package call

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/media"
	"tandem/node/alarm"
)

// The ports of a call are chosen before its first commit, which stores them, and are
// opened when an SDP names them. So whoever goes on with the call opens what the two
// sides were told, however little was committed since: a gateway that has the INVITE
// takes that of the failover target for a repetition, and keeps to the SDP that it has.

// errShare says that a customer's ringing calls have their share of the ports.
var errShare = errors.New("ringing calls of the account have taken their share of the media ports")

// reserve chooses the ports of a call that begins here. There may be none: what that
// means is known with the plan, since the media of some calls goes past us.
func (c *Call) reserve() {
	if ports, err := c.listener.relay.Reserve(); err == nil {
		c.ports = ports
		c.reserveSecondary(media.A, c.offer)
	}
}

// keepPorts opens the ports with which the call began in another life of this node, in
// place of those that were chosen now.
func (c *Call) keepPorts() {
	c.free()
	if rec, ok := c.kit.cfg.Records.Call(c.id); ok {
		if r, err := readInvite(rec.Invite); err == nil {
			c.salt = r.salt
		}
		c.reopenMedia(&rec)
	}
}

// free gives back what the call does not need any more: ports that were never opened,
// and its place among those that ring.
func (c *Call) free() {
	if c.ports != [2]uint16{} {
		c.listener.relay.Free(c.ports)
		c.ports = [2]uint16{}
	}
	c.closeSecondary(func(s *stream) bool { return s.session == nil })
	if c.rings {
		c.rings = false
		c.listener.ringing.leave(c.plan.Account)
	}
}

// openSession opens the reserved ports.
func (c *Call) openSession(now time.Time) (*media.Session, error) {
	if c.ports == [2]uint16{} {
		return nil, media.ErrNoPorts
	}
	if !c.listener.ringing.enter(c.plan.Account, c.listener.relay.Room()) {
		return nil, errShare
	}
	c.rings = true
	ports := c.ports
	c.ports = [2]uint16{}
	session, err := c.listener.relay.OpenReserved(c.sessionConfig(), ports)
	if err == nil {
		return session, nil
	}
	// Another program has one of them: a failover target has to know the others.
	c.note(slog.LevelWarn, "reserved media ports cannot be opened", "err", err)
	if session, err = c.listener.relay.Open(c.sessionConfig()); err != nil {
		return nil, err
	}
	state, _ := session.State().AppendBinary(nil) // it never fails
	c.propose(cluster.PriorityUrgent, &fsm.UpdateLegs{Call: c.id, Epoch: c.epoch, Media: state}, now, now.Add(c.kit.cfg.CommitWait))
	return session, nil
}

// withoutMedia ends a call that nobody would hear: past us the two sides might not
// reach each other, and would see each other's addresses.
func (c *Call) withoutMedia(now time.Time, err error) {
	c.note(slog.LevelError, "no media session", "err", err)
	c.count(NoPorts)
	c.listener.control.noPorts.raise(now, c.listener.control, alarm.Ports, "refuses calls for want of media ports: "+err.Error())
	c.count(Failed)
	wait := c.kit.cfg.RetryAfter
	if errors.Is(err, errShare) {
		wait = 0 // of this customer alone: his trunk is to stay in use
	}
	c.refuse(503, 34, wait)
	c.fail(now, fsm.EndOverload, 503, 34)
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

// repeatedAlarm is raised for each of many calls, and told once a minute.
type repeatedAlarm struct{ pace pace }

func (a *repeatedAlarm) raise(now time.Time, c *Control, kind alarm.Kind, text string) {
	if a.pace.take(now) {
		c.alarm(kind, text)
	}
}
