package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tandem/cluster/wire"
)

const (
	// maxDeliveries is after how many newer messages an undelivered one is dropped.
	maxDeliveries = 10_000
	// defaultDelay spans a round of OPTIONS, in which the gateways of a carrier are found dead one by one.
	defaultDelay = 45 * time.Second
	// attemptLease is when an attempt without an outcome is taken to have died with its node.
	// Senders give up sooner.
	attemptLease = 90 * time.Second
	// The pause after a failed attempt doubles from firstRetry to lastRetry, for deliveryPatience.
	firstRetry       = 10 * time.Second
	lastRetry        = 15 * time.Minute
	deliveryPatience = 24 * time.Hour
)

// Delivery is a message about an alarm that its channel has not accepted yet.
type Delivery struct {
	ID       uint64
	Channel  string
	Event    AlarmEvent
	After    uint64 // the message before it about the same alarm, which it does not overtake
	Attempts uint32 // that were begun
	Due      Time   // of the next attempt; 0: it was given up
	Error    string // of the last attempt
}

// Sent names the last message about an alarm to a channel.
type Sent struct {
	Channel  string
	Delivery uint64
}

// Deliveries returns at most limit messages behind an ID that have not arrived, oldest first.
func (s *State) Deliveries(after uint64, limit int) []Delivery {
	return s.deliveries.page(&after, limit, nil)
}

// FailedDeliveries counts, by channel, the messages whose last attempt has failed.
func (s *State) FailedDeliveries() map[string]int {
	failed := map[string]int{}
	s.deliveries.each(func(_ uint64, d *Delivery) {
		if d.Error != "" {
			failed[d.Channel]++
		}
	})
	return failed
}

// NextDeliveries returns, by channel, the message that has been due the longest at a time.
func (s *State) NextDeliveries(at Time) map[string]Delivery {
	next := map[string]Delivery{}
	s.deliveries.each(func(_ uint64, d *Delivery) {
		if before := s.deliveries.get(d.After); d.Due == 0 || d.Due > at || before != nil && before.Due != 0 {
			return
		}
		if best, ok := next[d.Channel]; !ok || d.Due < best.Due || d.Due == best.Due && d.ID < best.ID {
			next[d.Channel] = *d
		}
	})
	return next
}

// Subscribers returns the channels that want to hear of any of these symptoms.
func (s *State) Subscribers(symptoms []Symptom) []Channel {
	return slices.DeleteFunc(s.Channels(), func(c Channel) bool {
		return !slices.ContainsFunc(symptoms, func(y Symptom) bool { return y.Gone == 0 && s.subscribes(&c, &y) })
	})
}

func (s *State) subscribes(c *Channel, y *Symptom) bool {
	rule := s.alarmRules.get(y.Kind)
	return y.Severity <= c.Alarms || rule != nil && slices.Contains(rule.Channels, c.ID)
}

// announceAlarm queues a message for the subscribers of some symptoms. A channel hears only
// once that an alarm has opened.
func (s *State) announceAlarm(a *Alarm, change AlarmChange, symptoms []Symptom) {
	if a.State == AlarmSilenced {
		return
	}
	a.Notified = s.now
	for _, c := range s.Subscribers(symptoms) {
		if change != ChangeOpened || a.lastSent(c.ID) == 0 {
			s.enqueue(a, change, &c, 0)
		}
	}
}

// enqueue queues a message that waits at least for delay. A message shows the alarm as it is
// when it is sent, so one that is still waiting covers all later changes but the end.
func (s *State) enqueue(a *Alarm, change AlarmChange, c *Channel, delay time.Duration) {
	d := Delivery{Channel: c.ID, Event: AlarmEvent{At: s.now, Change: change, Alarm: *a}, After: a.lastSent(c.ID), Due: s.now}
	d.Event.Alarm.Sent = nil
	if change != ChangeClosed {
		d.Due = s.now.Add(max(delay, cmp.Or(c.Delay, defaultDelay)))
		if waiting := s.deliveries.edit(d.After); waiting != nil && waiting.Attempts == 0 {
			waiting.Due, waiting.Event.Alarm = min(waiting.Due, d.Due), d.Event.Alarm
			return
		}
	}
	totals := s.editAlarmTotals()
	totals.Deliveries++
	d.ID = totals.Deliveries
	s.deliveries.put(d.ID, d)
	if d.ID > maxDeliveries && s.deliveries.remove(d.ID-maxDeliveries) {
		totals.DroppedDeliveries++
	}
	stale := func(m Sent) bool { return m.Channel == c.ID || s.channels.get(m.Channel) == nil }
	a.Sent = append(slices.DeleteFunc(slices.Clone(a.Sent), stale), Sent{c.ID, d.ID})
}

// withdrawMessages drops the messages about an alarm that no node has tried to send yet.
func (s *State) withdrawMessages(a *Alarm) {
	a.Sent = slices.Clone(a.Sent)
	for i, m := range a.Sent {
		if d := s.deliveries.get(m.Delivery); d != nil && d.Attempts == 0 {
			a.Sent[i].Delivery = d.After
			s.deliveries.remove(m.Delivery)
		}
	}
}

// lastSent returns the ID of the last message about the alarm to a channel, or 0.
func (a *Alarm) lastSent(channel string) uint64 {
	if i := slices.IndexFunc(a.Sent, func(m Sent) bool { return m.Channel == channel }); i >= 0 {
		return a.Sent[i].Delivery
	}
	return 0
}

// Deliver begins an attempt to send a message, or reports its outcome. A node sends only after
// the beginning is committed: no two nodes make the same attempt, and whoever makes the
// next one knows that the message may have arrived.
type Deliver struct {
	ID      uint64
	Attempt uint32
	Done    bool
	Error   string // of an attempt that is done; empty: the message has arrived
}

// Kind returns [KindDeliver].
func (*Deliver) Kind() Kind { return KindDeliver }

func (b *Deliver) changeAlarms(s *State) Result {
	switch d := s.deliveries.edit(b.ID); {
	case d == nil:
		return refuse(NotFound, fmt.Sprintf("message %d has arrived or was withdrawn", b.ID))
	case !b.Done && b.Attempt == d.Attempts+1:
		d.Attempts, d.Due = b.Attempt, s.now.Add(attemptLease)
	case b.Done && b.Error == "":
		s.deliveries.remove(b.ID)
		s.editAlarmTotals().Delivered++
	case b.Done && b.Attempt == d.Attempts:
		d.Error, d.Due = b.Error, s.now.Add(min(firstRetry<<min(d.Attempts-1, 16), lastRetry))
		if s.now.Sub(d.Event.At) >= deliveryPatience {
			d.Due = 0
		}
	default:
		return refuse(Conflict, fmt.Sprintf("message %d is at attempt %d", b.ID, d.Attempts))
	}
	return Result{}
}

// Redeliver has the failed messages of a channel tried at once, also those that were given
// up, or discards them. Result.Count says how many there were.
type Redeliver struct {
	Channel string
	Discard bool
}

// Kind returns [KindRedeliver].
func (*Redeliver) Kind() Kind { return KindRedeliver }

func (b *Redeliver) changeAlarms(s *State) (r Result) {
	if s.channels.get(b.Channel) == nil {
		return notFound(Subject{SubjectChannel, b.Channel})
	}
	for _, d := range allOf(s.deliveries) {
		if d.Channel != b.Channel || d.Error == "" {
			continue
		}
		if r.Count++; b.Discard {
			s.deliveries.remove(d.ID)
		} else {
			s.deliveries.edit(d.ID).Due = s.now
		}
	}
	return r
}

func (d *Delivery) fields(c *wire.Codec) {
	c.Uint(&d.ID)
	name(c, &d.Channel)
	d.Event.fields(c)
	c.Uint(&d.After)
	c.U32(&d.Attempts)
	wire.Int(c, &d.Due)
	memo(c, &d.Error)
	c.Extra().End()
}

func (m *Sent) fields(c *wire.Codec) {
	name(c, &m.Channel)
	c.Uint(&m.Delivery)
	c.Extra().End()
}

func (b *Deliver) fields(c *wire.Codec) {
	c.Uint(&b.ID)
	c.U32(&b.Attempt)
	c.Bool(&b.Done)
	memo(c, &b.Error)
	c.Extra().End()
}

func (b *Redeliver) fields(c *wire.Codec) {
	name(c, &b.Channel)
	c.Bool(&b.Discard)
	c.Extra().End()
}
