package call

import (
	"cmp"
	"context"
	"errors"
	"time"

	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media/record"
	"tandem/node/call/announce"
)

// Recorder stores the audio of recorded calls.
type Recorder interface {
	// Start begins to record a call on this node and returns the queue that receives the audio. It must not block. The
	// time at which the call was answered is passed twice: by the cluster's clock, and then by this node's clock.
	Start(id core.CallID, answered core.Time, origin time.Time) *record.Tap
}

// recordedPhrase tells the parties that the call is recorded. It starts with a pause, so phones can open their audio.
const recordedPhrase = "pause:500,recorded"

// record starts or stops recording audio to match the call's replicated state. Recording ends when the CDR is written.
func (st *steering) record(now time.Time) {
	if !st.plan.MayRecord || st.phase != talking || st.media.Session() == nil {
		return
	}
	rec, _ := st.kit.cfg.Records.Call(st.id)
	st.followCopies(&rec)
	switch wanted := rec.Recording.On && rec.Controlled().Settled == 0; {
	case wanted && st.recording == nil:
		answered := now.Add(rec.Answered.Sub(st.kit.cfg.Records.LogTime()))
		st.recording = st.kit.cfg.Recorder.Start(st.id, rec.Answered, answered)
		if st.media.Session().Tap(st.recording); rec.Recording.Announce != 0 {
			st.orders = cmp.Or(st.orders, &ordersDone{})
		}
	case !wanted && st.recording != nil:
		st.recording.Close()
	}
}

// recordingNotice returns the "this call is recorded" announcement for a party, and the time at which it finishes
// playing. Both results are zero if the party gets no announcement.
func (st *steering) recordingNotice(now time.Time, l *party) (notice calls.Playback, end time.Time) {
	records := st.kit.cfg.Records
	if notice.Since = records.NoticeTime(st.id, l.bit()); notice.Since == 0 {
		return notice, end
	}
	notice.Sound = announce.In(l.profile(), st.params(), recordedPhrase)
	notice.Length = st.sound(notice.Sound).Length()
	return notice, now.Add(notice.Since.Add(notice.Length).Sub(records.LogTime()))
}

// Tap starts copying the audio of an answered call that this node relays. Times are measured from the answer. The
// caller must drain the tap and close it.
func (c *Control) Tap(ctx context.Context, id core.CallID) (*record.Tap, error) {
	taps, done := make(chan *record.Tap, 1), make(chan int, 1)
	c.shard(id).post(item{ev: visit{only: id, done: done, each: func(call *Call) {
		if call.phase == talking && call.media.Session() != nil && ctx.Err() == nil {
			tap := record.NewTap(call.answeredAt)
			call.media.Session().Tap(tap)
			taps <- tap
		}
	}}}) // if the mailbox is full, the visit is dropped and we wait until ctx is done
	select {
	case <-done:
	case <-ctx.Done():
	}
	select {
	case tap := <-taps:
		return tap, nil
	default:
		return nil, errors.New("this node does not relay the call")
	}
}
