package call

import (
	"tandem/fsm/calls"
	"tandem/fsm/core"
)

// Progress and AnswerCall mostly repeat what the call's record holds, so they are first proposed with a [calls.Delta]
// against this node's replica. The replica can be behind, and a command that has timed out can still be committed. The
// state machine then rejects the Delta, and the journal proposes the whole command.

// abridged returns a command with its dialogs and media state replaced by a Delta, or the command itself.
func (k *kit) abridged(cmd Command) Command {
	if cmd.whole || !abridgeable(cmd.Body) || !k.cfg.Records.Since(core.LevelDeltas) {
		return cmd
	}
	shorten := func(id core.CallID, dialogA, dialogB, media *[]byte) calls.Delta {
		rec, _ := k.cfg.Records.Call(id) // without a record, the Delta holds all bytes
		delta := rec.Delta(*dialogA, *dialogB, *media)
		*dialogA, *dialogB, *media = nil, nil, nil
		return delta
	}
	switch whole := cmd.Body.(type) {
	case *calls.Progress:
		b := *whole
		b.Delta, cmd.Body = shorten(b.Call, &b.DialogA, &b.DialogB, &b.Media), &b
	case *calls.AnswerCall:
		b := *whole
		b.Delta, cmd.Body = shorten(b.Call, &b.DialogA, &b.DialogB, &b.Media), &b
	}
	return cmd
}

func abridgeable(body core.Body) bool {
	return body.Kind() == core.KindProgress || body.Kind() == core.KindAnswerCall
}

// repeatWhole proposes the command in progress again if its Delta was rejected, and reports whether it has done so. A
// call that has begun to end treats the command as lost, and an answer makes a Progress obsolete.
func (j *journal) repeatWhole(ev committed) bool {
	cmd := j.inflight
	obsolete := j.phase >= ending || j.phase > hunting && cmd.Body.Kind() == core.KindProgress
	if ev.result.Code != core.Outdated || cmd.whole || !abridgeable(cmd.Body) || obsolete {
		return false
	}
	cmd.whole = true
	j.do(submit{cmd})
	return true
}
