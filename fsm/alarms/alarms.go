// Package alarms owns alarm rules, symptoms, alarms with their history, notification channels and the queue of messages
// to those channels.
//
// Nodes report what they observe with [ReportSymptoms], and this package decides by log time when an alarm opens or
// closes. It measures nothing and sends nothing itself. Every command goes through [State.Apply].
//
// The leader reports symptoms when they appear or disappear, and reports nothing in between. Apply queues an alarm's
// messages in the log entry that opens or closes it. An attempt to send a message is committed before it is made, and
// is repeated if it has no outcome after 90 s. Each message therefore arrives at least once, always with the same ID,
// and says so if it may be a duplicate. Only one message is sent without a commit: a node that has had no leader for 30
// s reports that directly.
package alarms

import (
	"cmp"
	"fmt"
	"strings"

	"tandem/cluster/wire"
	"tandem/fsm/core"
	"tandem/fsm/rates"
	"tandem/fsm/table"
)

// State holds the alarms, their rules and their channels.
type State struct {
	env   *core.Env
	rates *rates.State

	channels    table.Table[string, Channel]
	alarmRules  table.Table[string, AlarmRule]
	symptoms    table.Table[SymptomKey, Symptom]
	alarms      table.Table[string, Alarm] // keyed by group; closed alarms exist only in the history
	alarmEvents table.Table[uint64, AlarmEvent]
	deliveries  table.Table[uint64, Delivery]
	alarmTotals table.Table[uint64, AlarmTotals] // a single record with key 0

	shares core.Shares // of deliveries
}

// New returns an empty state and adds its tables to env.
func New(env *core.Env, rates *rates.State) *State {
	s := &State{env: env, rates: rates}
	s.channels = core.AddStore(env, core.RecordChannel, ChannelEntity, core.StoreRules[Channel]{
		Limit: maxChannels, ValidID: core.ValidName, Admit: s.admitChannel, Release: s.releaseChannel,
	})
	s.alarmRules = core.AddStore(env, core.RecordAlarmRule, AlarmRuleEntity, core.StoreRules[AlarmRule]{
		Limit: MaxAlarmRules, ValidID: core.ValidName, Admit: s.admitAlarmRule,
	})
	s.symptoms = table.Add(&env.Tables, table.Shape[SymptomKey, Symptom]{
		Kind: core.RecordSymptom, Key: (*SymptomKey).Fields, Value: (*Symptom).Fields, Order: SymptomKey.compare,
	})
	s.alarms = table.Add(&env.Tables, table.Shape[string, Alarm]{
		Kind: core.RecordAlarm, Key: func(k *string, c *wire.Codec) { core.WireMemo(c, k) }, Value: (*Alarm).Fields, Order: strings.Compare,
	})
	s.alarmEvents = table.Add(&env.Tables, table.Shape[uint64, AlarmEvent]{
		Kind: core.RecordAlarmEvent, Key: core.WireSerial, Value: (*AlarmEvent).Fields, Order: cmp.Compare[uint64],
	})
	s.deliveries = table.Add(&env.Tables, table.Shape[uint64, Delivery]{
		Kind: core.RecordDelivery, Key: core.WireSerial, Value: (*Delivery).Fields, Order: cmp.Compare[uint64], Paged: true,
	})
	s.alarmTotals = table.Add(&env.Tables, table.Shape[uint64, AlarmTotals]{
		Kind: core.RecordAlarmTotals, Key: core.WireSerial, Value: (*AlarmTotals).Fields, Order: cmp.Compare[uint64],
	})
	return s
}

// Reindex counts the undelivered messages of each tenant. It must be called after the tables have been loaded.
func (s *State) Reindex(_ *core.Tx) {
	s.shares = core.Shares{}
	s.deliveries.Each(func(_ uint64, d *Delivery) { s.shares.Add(d.Event.Alarm.Cause.Branch, 1) })
}

// Command is implemented by all commands of this package.
type Command interface {
	core.Body
	apply(*core.Tx, *State) core.Outcome
}

// Apply applies a command about alarms.
func (s *State) Apply(tx *core.Tx, b Command) core.Outcome { return b.apply(tx, s) }

// Verify checks that the alarm data is consistent. Every confirmed problem (symptom) must belong to an alarm. An alarm
// may exist without a confirmed problem only if it is silenced.
func (s *State) Verify() error {
	groups := map[string]bool{}
	for _, y := range s.Symptoms() {
		if y.Confirmed && s.alarms.Get(y.Group) == nil || !y.Confirmed && y.Gone != 0 {
			return fmt.Errorf("the alarm data is inconsistent: the symptom %s of %s is not part of any alarm", y.Kind, y.Subject)
		}
		groups[y.Group] = groups[y.Group] || y.Confirmed
	}
	for _, a := range s.List() {
		if !groups[a.Cause.Group] && a.State != AlarmSilenced {
			return fmt.Errorf("the alarm data is inconsistent: alarm %d is open, but lists no confirmed problem", a.ID)
		}
	}
	return nil
}
