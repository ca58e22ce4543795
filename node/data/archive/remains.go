package archive

import (
	"context"
	"slices"
	"strings"
	"time"

	"tandem/fsm"
	"tandem/fsm/core"
	"tandem/fsm/exports"
	"tandem/fsm/history"
	"tandem/node/client"
)

// pruneDelay is how long after the end of its retention a snapshot or a piece of the log may stay in a backup.
const pruneDelay = 2 * time.Hour

// survey is the state of the places that hold personal data.
type survey struct {
	*Maintainer
	nodes   progress
	sinks   []exports.Sink
	folders []string // in the history bucket, from before a restore
}

func (k *Maintainer) survey(ctx context.Context) *survey {
	v := &survey{Maintainer: k, nodes: k.progress(ctx)}
	k.State.View(func(s *fsm.State) { v.sinks = s.Exports.Sinks() })
	if b := k.usableBucket(); b != nil {
		ctx, cancel := context.WithTimeout(ctx, retainWait)
		defer cancel()
		v.folders = b.otherFolders(ctx)
	}
	return v
}

// otherFolders returns the folders of other timelines. If the bucket cannot be listed, it returns a pattern for them.
func (b *Bucket) otherFolders(ctx context.Context) (folders []string) {
	for after := ""; ; {
		names, err := b.List(ctx, "history-", after)
		if err != nil {
			return []string{"history-*"}
		}
		if len(names) == 0 || names[0] <= after {
			return folders
		}
		folder, _, _ := strings.Cut(names[0], "/")
		if after = folder + "/~"; folder+"/" != folderName(b.Folder) {
			folders = append(folders, folder)
		}
	}
}

// Erasures returns the recent erasures and those that some place has not completed, newest first.
func (k *Maintainer) Erasures(ctx context.Context) (out []client.ErasureStatus) {
	erasures := k.erasures()
	if len(erasures) == 0 {
		return nil
	}
	v := k.survey(ctx)
	for _, e := range slices.Backward(erasures) {
		if waiting := v.waiting(&e); len(waiting) > 0 || k.Now().Sub(e.Finished) < history.ErasureShown {
			out = append(out, client.ErasureStatus{
				Account: e.Account, At: client.Time{Time: e.At.Std()}, Complete: len(waiting) == 0, Remains: append(waiting, v.kept(&e)...),
			})
		}
	}
	return out
}

// Remains returns where a customer's data would stay if it were erased now, apart from what takes only seconds.
func (k *Maintainer) Remains(ctx context.Context) (out []client.Remainder) {
	v := k.survey(ctx)
	for _, n := range v.nodes {
		if !n.member.Up {
			out = append(out, onNode(n.member.Node, false))
		}
	}
	for _, a := range k.Archives() {
		if a.Frozen {
			out = append(out, inSink(a.Sink, "recordings", true))
		}
	}
	for _, sink := range v.sinks {
		if sink.Paused && (sink.Type == exports.SinkBackup || sink.Type == exports.SinkHistory) {
			out = append(out, inSink(sink.ID, "sealed history", true))
		}
	}
	return append(out, v.kept(new(history.Erasure))...)
}

func onNode(node core.NodeID, up bool) client.Remainder {
	r := client.Remainder{Place: "node " + string(node), Data: "history, recordings and SIP traces", Ends: "when the node has finished the erasure"}
	if !up {
		r.Ends = "when the node is back, or when you destroy its disk"
	}
	return r
}

func inSink(sink, data string, paused bool) client.Remainder {
	r := client.Remainder{Place: "sink " + sink, Data: data, Ends: "when the sink has been updated"}
	if paused {
		r.Ends = "when you resume the sink"
	}
	return r
}

// waiting returns the places that have not confirmed an erasure.
func (v *survey) waiting(e *history.Erasure) (out []client.Remainder) {
	if e.Finished == 0 {
		out = append(out, client.Remainder{Place: "all nodes", Data: "history", Ends: "when the erasure has finished"})
	}
	for _, n := range v.nodes {
		if !slices.Contains(n.Steps, step(e, here)) || n.Stale != 0 && core.DayOf(n.Stale) <= core.DayOf(e.At) {
			out = append(out, onNode(n.member.Node, n.member.Up))
		} else if !slices.Contains(n.Steps, step(e, late)) {
			out = append(out, onNode(n.member.Node, n.member.Up))
			out[len(out)-1].Data = "the last SIP messages of recent calls"
		}
	}
	for _, a := range v.Archives() {
		if !v.nodes.has(step(e, a.ID)) {
			out = append(out, inSink(a.Sink, "recordings", a.Frozen))
		}
	}
	outdated := func(g *history.Segment) bool {
		return g.Revision > 0 && g.Former != 0 && !g.InBucket() && !g.Lost && core.DayOf(g.Booked) <= core.DayOf(e.At)
	}
	for _, k := range v.sinks {
		behind := k.Type == exports.SinkBackup && k.Progress.Restorable < e.Finished ||
			k.Type == exports.SinkHistory && (k.Paused || slices.ContainsFunc(v.CDRs.Catalogue().All(), outdated))
		if behind {
			out = append(out, inSink(k.ID, "sealed history", k.Paused))
		}
	}
	return out
}

// kept returns the places that an erasure does not change.
func (v *survey) kept(e *history.Erasure) (out []client.Remainder) {
	for _, n := range v.nodes {
		if n.Salvaged {
			out = append(out, client.Remainder{Place: "node " + string(n.member.Node), Data: "the files in the folder cdr/salvaged", Ends: "when you delete it"})
		}
	}
	for _, k := range v.sinks {
		r, finished := client.Remainder{Place: "sink " + k.ID}, e.Finished
		if finished == 0 {
			finished = v.Now()
		}
		switch expiry := finished.Add(k.Retention() + pruneDelay); {
		case k.Type == exports.SinkBackup && k.Paused:
			r.Data, r.Ends = "snapshots and logs", "when you resume the sink and they have expired"
		case k.Type == exports.SinkBackup && k.Progress.Restorable < expiry: // only a working backup deletes anything
			r.Data, r.Ends, r.Until = "snapshots and logs", "when they expire", client.Time{Time: expiry.Std()}
		case k.Type == exports.SinkHistory && len(v.folders) > 0:
			r.Data, r.Ends = "history from before a restore in "+strings.Join(v.folders, ", "), "when you delete it"
		case k.Type != exports.SinkBackup && !k.HoldsFiles():
			r.Data, r.Ends = "what the sink has received", "when you delete it"
		default:
			continue
		}
		out = append(out, r)
	}
	return append(out,
		client.Remainder{Place: "all nodes", Data: "the Raft log and snapshots", Ends: "when newer snapshots replace them"},
		client.Remainder{Place: "your backup files", Data: "everything but recordings and SIP traces", Ends: "when you delete it"})
}
