package main

import (
	"fmt"
	"strings"
	"time"

	"tandem/cmd/tandem/internal/cli"
	"tandem/cmd/tandem/internal/render"
	"tandem/node/client"
)

// audioSummary returns the columns of a search by audio: those of cdrSummary up to the duration, and the verdicts.
func audioSummary() []render.Column[client.CDR] {
	const throughDuration = 8
	return append(cdrSummary()[:throughDuration], audioColumns()...)
}

// audioColumns returns the columns that describe the two directions of a call's audio.
func audioColumns() []render.Column[client.CDR] {
	type R = client.CDR
	return []render.Column[R]{
		cli.Col("AUDIO TO CALLEE", func(r R) any { return directionText(r.AudioA, r.AudioFaultA, r.MOSA, r.LossA, r.JitterA) }),
		cli.Col("AUDIO TO CALLER", func(r R) any { return directionText(r.AudioB, r.AudioFaultB, r.MOSB, r.LossB, r.JitterB) }),
		cli.Col("AUDIO DELAY", func(r R) any {
			switch {
			case r.AudioA == "":
				return nil
			case r.AudioDelay == nil:
				return "unknown"
			}
			return fmt.Sprintf("%.0f ms one way", 1000**r.AudioDelay)
		}),
	}
}

// directionText describes the audio of one direction, as in "packet loss on the caller's side; MOS 3.10, 9.0% lost, jitter 2 ms".
func directionText(verdict, fault string, mos, loss, jitter *float64) string {
	text := strings.NewReplacer("no-audio", "no audio", "loss", "packet loss").Replace(verdict)
	if fault == "both" {
		text += " on both sides"
	} else if fault != "" {
		text += " on the " + fault + "'s side"
	}
	if mos != nil {
		text += fmt.Sprintf("; MOS %.2f", *mos)
	}
	if loss != nil && jitter != nil {
		text += fmt.Sprintf(", %.1f%% lost, jitter %.0f ms", *loss, 1000**jitter)
	}
	return text
}

// mediaText summarizes the RTP that one side of a call has sent, and what that side has reported. It returns nil if nothing
// was measured.
func mediaText(m client.Media, owners []client.Owner) any {
	if m.Packets == 0 && m.Silence == 0 {
		return nil
	}
	text := "no packets"
	if m.Packets > 0 {
		text = fmt.Sprintf("%d packets, %d lost, jitter %v", m.Packets, m.Lost, m.Jitter.Duration().Round(time.Microsecond))
	}
	if m.RoundTrip > 0 {
		text += fmt.Sprintf(", round trip %v", m.RoundTrip.Duration().Round(time.Microsecond))
	}
	if m.Silence.Duration() >= time.Second {
		text += fmt.Sprintf(", missing for %v", m.Silence.Duration().Round(time.Second))
	}
	if m.ReportedLoss != nil {
		text += fmt.Sprintf("; reports that %.1f%% of our packets were lost", *m.ReportedLoss)
	}
	if len(owners) > 1 { // the counters do not move with a call
		text += fmt.Sprintf("; counted only since node %s took over the call", owners[len(owners)-1].Node)
	}
	return text
}
