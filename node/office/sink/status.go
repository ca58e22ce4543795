package sink

import (
	"fmt"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/node/client"
	"tandem/node/notify/alarm"
)

const (
	alarmGrace   = time.Minute // delay of the alarm, long enough for a database to restart
	alarmBacklog = 100_000
	alarmLostFor = 24 * time.Hour
)

// Status returns the delivery status of a sink. The status is cluster-wide, but for a sink of SIP messages or
// recordings it covers only this node.
func (s *Service) Status(st *fsm.State, k *exports.Sink) client.SinkStatus {
	p := &k.Progress
	out := client.SinkStatus{
		State: client.SinkOK, Runner: string(st.Exports.SinkRunner(k)), Backlog: st.Exports.SinkBacklog(k),
		Delivered: p.Delivered, DeliveredAt: timeOf(p.DeliveredAt), Lost: p.Lost, Error: p.Error, FailingSince: timeOf(p.FailingSince),
		Restorable: timeOf(p.Restorable), Defects: p.Defects, Defect: p.Defect,
	}
	if k.TakesCDRs() {
		out.Cursor = st.Serials().CDR(p.Cursor)
	}
	if k.Type == exports.SinkHistory {
		out.Runner = string(s.cfg.ID)
		out.Delivered, out.Backlog = countUploads(st, k)
	}
	if k.Type == exports.SinkS3 {
		u := s.cfg.Uploads(k.ID)
		out.Runner, out.Delivered, out.Backlog, out.Error = string(s.cfg.ID), u.Done, uint64(u.Waiting), u.Error
	}
	for _, c := range *s.captures.Load() {
		if c.sink == k.ID {
			out.Runner, out.Delivered, out.Lost = string(c.node), c.Sent.Load(), c.Dropped.Load()
			if f := c.failure.Load(); f != nil && time.Since(f.at) < captureHealed {
				out.Error = f.text
			}
		}
	}
	switch {
	case k.Paused || !onDuty(st, k):
		out.State = client.SinkPaused
	case out.Runner == "":
		out.State, out.Error = client.SinkFailing, "its node is down"
	case out.Error != "":
		out.State = client.SinkFailing
	}
	return out
}

// Statuses returns the status of every sink, keyed by sink ID.
func (s *Service) Statuses() map[string]client.SinkStatus {
	out := map[string]client.SinkStatus{}
	s.cfg.Node.View(func(st *fsm.State) {
		for _, k := range st.Exports.Sinks() {
			out[k.ID] = s.Status(st, &k)
		}
	})
	return out
}

func (s *Service) reportAlarms() {
	var alarms []alarm.Alarm
	now := s.cfg.Node.LogTime()
	s.cfg.Node.View(func(st *fsm.State) {
		for _, k := range st.Exports.Sinks() {
			if !onDuty(st, &k) {
				continue
			}
			alarms = append(alarms, s.rollbacks.alarms(k.ID)...)
			if k.Type == exports.SinkBackup {
				alarms = append(alarms, s.backupAlarms(&k, now)...)
				continue
			}
			a := alarm.Alarm{Subject: k.ID, Next: "check the sink's last error: tandem cdr sink show " + k.ID, After: alarmGrace}
			status, lost := s.Status(st, &k), k.Progress.Lost > 0 && now.Sub(k.Progress.LostAt) < alarmLostFor
			switch {
			case lost && k.Type == exports.SinkOTLP:
				a.Text, a.After = fmt.Sprintf("has missed %d CDRs", status.Lost), 0
			case lost && k.TakesCDRs():
				a.Text, a.After = fmt.Sprintf("has missed %d CDRs", status.Lost), 0
				a.Severity, a.Meaning = alarm.Critical, "the CDRs expired or were lost before they could be delivered, and now exist only in backups"
			case lost && k.Type == exports.SinkAudit:
				a.Text, a.After = fmt.Sprintf("has missed %d changes", status.Lost), 0
			case status.State == client.SinkFailing:
				a.Text = "is failing: " + status.Error
			case status.Backlog >= alarmBacklog:
				a.Text = fmt.Sprintf("is %d CDRs or changes behind", status.Backlog)
			default:
				continue
			}
			alarms = append(alarms, a)
		}
	})
	s.cfg.Alarms.Report(alarm.Sink, alarms...)
}

func timeOf(t core.Time) client.Time {
	if t == 0 {
		return client.Time{}
	}
	return client.Time{Time: t.Std()}
}
