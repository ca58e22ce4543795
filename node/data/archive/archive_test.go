package archive

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"

	"tandem/fsm"
	"tandem/fsm/calls"
	"tandem/fsm/cdrs"
	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/ledger"
	"tandem/fsm/members"
	"tandem/node/data/cdr"
	"tandem/node/data/recording"
)

// The cluster seals, uploads, purges and repairs. Each node in turn dies at each step, and must not be needed.
func TestKillBetweenAnyTwoSteps(t *testing.T) {
	stride := 1
	if testing.Short() {
		stride = 17
	}
	for n, killed := 0, true; killed && !t.Failed(); n += stride {
		inLab(t, func(l *lab) {
			victim, left := n%3, n/3
			l.calls(4)
			l.step = func() {
				if left--; left == -1 {
					l.kill(victim)
				}
			}
			l.do(&history.PurgeCDRs{From: 1, To: now() + 1})
			l.run(10 * time.Second)
			l.expect(4, 0, callee)
			l.nodes[(victim+1)%3].damage("cdrs/*")
			l.useBucket(false)
			l.run(40 * time.Second)
			l.expect(4, 0, callee)
			if killed, l.step = left < 0, func() {}; killed {
				l.calls(1)
				l.restart(victim)
				l.run(10 * time.Second)
				l.expect(5, 1, callee)
				if v := l.nodes[victim]; len(v.files("cdrs/*")) != 1 || len(v.files("d*/*")) != 0 {
					l.t.Errorf("files: %v", v.files("*/*"))
				}
			}
		})
		if !killed || t.Failed() {
			t.Logf("ended at step %d with node %d", n/3, n%3+1)
		}
	}
}

func TestNothingIsCommittedWithOneCopy(t *testing.T) {
	inLab(t, func(l *lab) {
		l.calls(6)
		l.kill(1)
		l.kill(2)
		if l.run(2 * time.Minute); len(l.nodes[0].CDRs.Catalogue().All()) > 0 {
			l.t.Error("a segment was committed")
		}
		l.nodes[0].expectAlarm("no other node is up")
	})
}

func TestBackgroundCheckRepairs(t *testing.T) {
	for _, pattern := range []string{"cdrs/*", "transfers/*", "audit/*", "tail/cdrs*", "tail/transfers*", "tail/audit*"} {
		inLab(t, func(l *lab) {
			l.calls(3)
			l.do(new(history.SealHistory))
			l.run(6 * time.Second)
			l.do(&core.SetParameter{Name: "CDR_DAYS_KEPT", Value: "500"})
			l.calls(3)
			l.nodes[2].damage(pattern)
			l.run(80 * time.Second)
			l.nodes[2].expectAlarm("history-damage")
			l.kill(0)
			l.kill(1)
			l.expect(6, 6, callee)
		})
	}
}

// Transfers have no hash chain, so only the other nodes can notice an edit.
func TestEditedTransferIsOutvoted(t *testing.T) {
	for node := range 3 {
		inLab(t, func(l *lab) {
			l.calls(3)
			store, span := l.nodes[node].CDRs, cdr.Span{First: 2, Last: 2}
			_, edited, err := store.Range(l.t.Context(), cdr.Span{}, span, 1)
			edited[0].Amount++
			store.Discard(history.Transfers, span, nil)
			l.must(errors.Join(err, store.Fill(nil, edited)))
			l.do(new(history.SealHistory))
			l.run(10 * time.Second)
			l.expect(3, 3, callee)
		})
	}
}

func TestRowsOfPeersAreVerified(t *testing.T) {
	inLab(t, func(l *lab) {
		l.calls(4)
		n := l.nodes[0]
		good, _, err := n.CDRs.Range(l.t.Context(), cdr.Span{First: 3, Last: 5}, cdr.Span{}, 3)
		l.must(errors.Join(err, n.verify(l.t.Context(), good)))
		for name, change := range map[string]func([]calls.CDR){
			"another callee": func(r []calls.CDR) { r[0].Callee = "1" },
			"another link":   func(r []calls.CDR) { r[1].Link[0]++ },
			"a fork": func(r []calls.CDR) {
				r[2].Detail = "forked"
				r[2].Link = cdrs.Chain{Key: n.CDRs.Catalogue().Key}.Link(r[1].Link, r[2])
			},
		} {
			bad := slices.Clone(good)
			if change(bad); !errors.Is(n.verify(l.t.Context(), bad), core.ErrChain) {
				l.t.Errorf("%s is accepted", name)
			}
		}
	})
}

func TestAbandonsOnlyWhatNobodyHas(t *testing.T) {
	for _, pattern := range []string{"cdrs/*", "tail/cdrs*"} {
		inLab(t, func(l *lab) {
			l.calls(8)
			l.run(6 * time.Second)
			for _, n := range l.nodes {
				n.damage(pattern)
			}
			l.run(3 * time.Minute)
			l.nodes[0].expectAlarm("fails")
			l.kill(2)
			if _, err := l.nodes[0].Unrecoverable(l.t.Context()); err == nil {
				l.t.Error("a dead node is assumed to have no copy")
			}
			l.restart(2)
			lost, err := l.nodes[0].Unrecoverable(l.t.Context())
			if len(lost) != 1 {
				l.t.Fatalf("%s: %v, %v", pattern, lost, err)
			}
			l.do(&history.AbandonSegment{Segment: *lost[0].Segment}, new(history.SealHistory))
			l.run(10 * time.Second)
			for _, n := range l.nodes {
				rows := lost[0].Rows()
				err := n.CDRs.Scan(l.t.Context(), cdr.Query{}, func(*calls.CDR) error { rows++; return nil })
				if !errors.Is(err, cdr.ErrLost) || rows != 16 || len(n.files("damaged/*")) > 0 || len(n.orders()) > 0 || strings.Contains(n.alarmed(), "fails") {
					l.t.Errorf("%s: %d rows, %v, %s", pattern, rows, err, n.alarmed())
				}
			}
		})
	}
}

func TestRetention(t *testing.T) {
	inLab(t, func(l *lab) {
		l.storage.Versioned.Store(true)
		l.useBucket(false)
		l.do(&core.SetParameter{Name: "CDR_UNANSWERED_DAYS_KEPT", Value: "1"}, &core.SetParameter{Name: "CDR_WHOLE_NUMBERS_DAYS_KEPT", Value: "2"})
		l.calls(7)
		nextDay := func() {
			time.Sleep(day)
			l.do(new(fsm.Tick))
			l.run(10 * time.Second)
		}
		nextDay()
		l.expect(7, 7, callee)
		nextDay()
		l.expect(7, 0, callee)
		nextDay()
		if l.expect(7, 0, "4915112345xxx"); l.storage.Hidden() > 0 {
			l.t.Error("the bucket still has the whole numbers in old versions")
		}
		g := l.nodes[0].CDRs.Catalogue().Find(history.CDRs, 1)
		l.must(l.storage.Bucket().Put(l.t.Context(), folderName(g.Folder)+"cdrs/1-1.parquet", strings.NewReader("expired"), 7))
		l.storage.Hide(folderName(g.Folder) + "cdrs/1-1.parquet")
		l.do(&ledger.ForgetDays{Before: core.DayOf(now())})
		l.run(10 * time.Second)
		if l.expect(0, 0, ""); l.storage.Hidden() > 0 {
			l.t.Error("the bucket still has old versions of expired files")
		}
		names, err := l.storage.Bucket().List(l.t.Context(), "history", "")
		if files := l.nodes[1].files("*/*.parquet"); len(names) != 1 || len(files) != 1 {
			l.t.Errorf("only the audit trail should remain: %v, %v, %v", names, files, err)
		}
	})
}

func TestBudgetSteps(t *testing.T) {
	inLab(t, func(l *lab) {
		l.calls(10)
		l.run(6 * time.Second)
		n := l.nodes[1]
		n.free = maxReserve + 2e6
		l.run(Every)
		n.expectAlarm("more days")
		n.free, n.traces = maxReserve-1e6, 1000
		l.run(diskGrace - time.Minute)
		n.expectAlarm("deletes SIP traces")
		if l.expect(10, 10, callee); n.Full() || n.traces > 0 {
			l.t.Fatalf("full %v, %d bytes of traces", n.Full(), n.traces)
		}
		l.run(2 * time.Minute)
		n.expectAlarm("unanswered")
		if l.expect(10, 0, callee); !n.Full() || l.nodes[0].Full() {
			l.t.Error("exactly the node without space must reject calls")
		}
		n.free = 1e12
		if l.run(Every); n.Full() {
			l.t.Error("the node still rejects calls")
		}
	})
}

func TestDisksAreACacheOfTheBucket(t *testing.T) {
	inLab(t, func(l *lab) {
		l.useBucket(false)
		l.calls(10)
		l.run(6 * time.Second)
		l.storage.Down.Store(true)
		l.do(&core.SetParameter{Name: "HISTORY_DISK_BUDGET", Value: "1"})
		for _, n := range l.nodes {
			n.traces = 900_000
		}
		n, first := l.nodes[0], l.nodes[0].CDRs.Catalogue().Find(history.CDRs, 1)
		if l.run(2 * time.Minute); len(n.files("cdrs/*")) != 2 {
			l.t.Fatal("files were evicted while the bucket was down")
		}
		l.storage.Down.Store(false)
		l.must(l.storage.Bucket().Put(l.t.Context(), folderName(first.Folder)+first.Name(), strings.NewReader("damage"), 6))
		if l.run(20 * time.Second); len(n.files("cdrs/*")) != 0 {
			l.t.Fatal("nothing was evicted")
		}
		l.storage.Down.Store(true)
		for number, partial := range map[string]bool{callee: true, "4420": false} { // the index knows that the second is absent
			if page, err := n.CDRs.Search(l.t.Context(), cdr.Query{Number: number}); page.Partial != partial || err != nil {
				l.t.Errorf("%s without the bucket: %+v, %v", number, page, err)
			}
		}
		l.storage.Down.Store(false)
		l.expect(10, 10, callee)
		remove := &fsm.Delete{Entity: core.SubjectSink, ID: "s3"}
		if l.run(10 * time.Second); l.apply(remove).Code != core.Conflict {
			l.t.Fatal("the sink with the only copies was deleted")
		}
		l.useBucket(true)
		l.run(10 * time.Second)
		l.do(remove)
		l.expect(10, 10, callee)
	})
}

// The original cluster may still run, for example during a drill, and its folder may have its only copies.
func TestRestoredClusterLeavesTheOldFolderAlone(t *testing.T) {
	inLab(t, func(l *lab) {
		l.useBucket(false)
		l.calls(5)
		l.run(6 * time.Second)
		original := l.nodes[0].CDRs.Catalogue().Find(history.CDRs, 1)
		for _, n := range l.nodes {
			n.State.Update(func(s *fsm.State) { l.must(s.BeginGeneration(2)) })
			l.must(n.CDRs.Evict(original))
		}
		l.do(&history.PurgeCDRs{From: 1, To: now()})
		l.run(10 * time.Second)
		l.expect(5, 0, callee)
		l.must(l.nodes[0].bucket().verify(l.t.Context(), original))
		l.must(l.nodes[0].bucket().verify(l.t.Context(), l.nodes[0].CDRs.Catalogue().Find(history.CDRs, 1)))
	})
}

func TestEarlierRevisionIsNotAbandoned(t *testing.T) {
	t.Run("in a file", func(t *testing.T) { testEarlierRevision(t, 6*time.Second) })
	t.Run("in the tail", func(t *testing.T) { testEarlierRevision(t, 0) })
}

func testEarlierRevision(t *testing.T, sealing time.Duration) {
	inLab(t, func(l *lab) {
		l.calls(5)
		time.Sleep(time.Second) // the purge must end after the calls
		l.run(sealing)
		l.must(l.nodes[2].CDRs.SyncAll(l.t.Context()))
		l.kill(2)
		l.do(&history.PurgeCDRs{From: 1, To: now()})
		l.run(10 * time.Second)
		l.nodes[0].damage("cdrs/*")
		l.nodes[1].damage("cdrs/*")
		l.restart(2)
		l.run(time.Minute)
		if lost, err := l.nodes[0].Unrecoverable(l.t.Context()); err == nil {
			l.t.Errorf("%v can be abandoned", lost)
		}
		lost, err := l.nodes[2].Unrecoverable(l.t.Context())
		if len(lost) == 0 || lost[0].Revert == nil {
			l.t.Fatalf("nothing to revert to: %v, %v", lost, err)
		}
		l.must(lost[0].Revert(l.t.Context()))
		l.run(10 * time.Second)
		l.expect(5, 5, callee)
	})
}

func TestFileReappearsInItsFormerFolder(t *testing.T) {
	inLab(t, func(l *lab) {
		l.useBucket(false)
		l.calls(5)
		l.run(6 * time.Second)
		g, b := l.nodes[0].CDRs.Catalogue().Find(history.CDRs, 1), l.storage.Bucket()
		file, err := l.nodes[0].CDRs.OpenLocal(g)
		l.must(errors.Join(err, b.Delete(l.t.Context(), folderName(g.Folder)+g.Name())))
		defer file.Close()
		for _, n := range l.nodes {
			n.State.Update(func(s *fsm.State) { l.must(s.BeginGeneration(2)) })
			l.must(n.CDRs.Evict(g))
		}
		l.run(20 * time.Second)
		l.must(b.Put(l.t.Context(), folderName(g.Folder)+g.Name(), file, g.Bytes))
		l.run(20 * time.Second)
		l.expect(5, 5, callee)
	})
}

func TestSealsAgainBeforeItDropsCDRs(t *testing.T) {
	inLab(t, func(l *lab) {
		l.nodes[0].SegmentRows = SegmentRows
		l.do(&core.SetParameter{Name: "HISTORY_DISK_BUDGET", Value: "1"})
		for round := 1; round <= 2; round++ {
			l.calls(2000)
			if l.nodes[0].usage().excess() <= 0 {
				l.t.Fatal("the calls fit into the budget")
			}
			l.run(30 * time.Second)
			l.expect(round*2000, round*2000, callee)
		}
	})
}

// loseSealedCopies seals the CDRs while n3 is dead, and then damages both files.
func (l *lab) loseSealedCopies() {
	l.run(6 * time.Second)
	l.nodes[0].damage("cdrs/*")
	l.nodes[1].damage("cdrs/*")
	l.restart(2)
}

// A tail that is incomplete or edited cannot replace a segment, but its rows may be the last copies.
func TestAbandoningSavesTheRestOfATail(t *testing.T) {
	for _, edit := range []bool{false, true} {
		inLab(t, func(l *lab) {
			l.calls(5)
			store, span := l.nodes[2].CDRs, cdr.Span{First: 1, Last: 1}
			rows, _, err := store.Range(l.t.Context(), span, cdr.Span{}, 1)
			l.must(err)
			l.kill(2)
			l.loseSealedCopies()
			store = l.nodes[2].CDRs
			if store.Discard(history.CDRs, span, nil); edit {
				rows[0].Fee++
				l.must(store.Fill(rows, nil))
			}
			l.run(time.Minute)
			lost, err := l.nodes[0].Unrecoverable(l.t.Context())
			if len(lost) != 1 {
				l.t.Fatalf("edited %v: lost %v, %v", edit, lost, err)
			}
			l.do(&history.AbandonSegment{Segment: *lost[0].Segment})
			l.run(10 * time.Second)
			files := l.nodes[2].files("salvaged/*")
			if damaged := l.nodes[0].files("salvaged/*.damaged"); len(files) != 1 || len(damaged) != 1 {
				l.t.Fatalf("saved %v and %v", files, damaged)
			}
			if saved, err := parquet.ReadFile[struct {
				Callee string `parquet:"callee"`
			}](files[0]); len(saved) != 9 || saved[8].Callee != callee {
				l.t.Errorf("saved %v, %v", saved, err)
			}
			// An erasure cannot edit the saved files, so it names them until the operator has deleted them.
			l.nodes[1].Archives = func() []recording.Archive { return nil }
			named := func() (places []string) {
				for _, r := range l.nodes[1].Remains(l.t.Context()) {
					if strings.Contains(r.Data, "cdr/salvaged") {
						places = append(places, r.Place)
					}
				}
				return places
			}
			before := named()
			l.must(os.Remove(files[0]))
			if after := named(); !slices.Contains(before, "node n3") || !slices.Contains(after, "node n1") || slices.Contains(after, "node n3") {
				l.t.Errorf("saved files are named on %v, and on %v after n3 has lost them", before, after)
			}
		})
	}
}

func TestOnlyAWitnessHasTheRows(t *testing.T) {
	inLab(t, func(l *lab) {
		l.calls(5)
		l.kill(2)
		l.loseSealedCopies()
		l.nodes[2].Witness = true
		l.do(&members.NodeUp{Node: "n3", Incarnation: 2, Level: fsm.Level, Witness: true})
		l.run(time.Minute)
		if lost, err := l.nodes[0].Unrecoverable(l.t.Context()); err == nil || !strings.Contains(err.Error(), "only the witness n3") {
			l.t.Errorf("lost %v, %v", lost, err)
		}
	})
}

func TestFullNodeDoesNotSealInVain(t *testing.T) {
	inLab(t, func(l *lab) {
		l.nodes[0].SegmentRows, l.nodes[2].free = SegmentRows, 0
		l.run(diskGrace + time.Minute)
		for range 3 {
			l.calls(200)
			l.run(alarmGrace + Every)
		}
		if n := len(l.nodes[0].CDRs.Catalogue().Segments[history.CDRs]); n != 1 {
			l.t.Errorf("%d segments, want 1", n)
		}
	})
}

// The sealing of a backlog can overtake a node that copies the same rows.
func TestNoRowIsFetchedTwice(t *testing.T) {
	inLab(t, func(l *lab) {
		l.kill(2)
		l.calls(14)
		l.restart(2)
		sent := map[uint64]bool{}
		for _, n := range l.nodes[:2] {
			n.handlers[rpcRows] = func(ctx context.Context, from string, req []byte) ([]byte, error) {
				l.must(l.leader().seal(ctx))
				var got rows
				b, err := n.serveRows(ctx, from, req)
				l.must(errors.Join(err, core.Decode(b, &got)))
				for _, r := range got.cdrs {
					if sent[r.Seq] {
						l.t.Errorf("CDR %d is sent again", r.Seq)
					}
					sent[r.Seq] = true
				}
				return b, nil
			}
		}
		l.nodes[2].Fill(l.t.Context())
		l.run(2 * Every)
		l.expect(14, 14, callee)
	})
}

func TestWitnessIsAskedForRowsLast(t *testing.T) {
	for witness := range 2 {
		inLab(t, func(l *lab) {
			n := l.nodes[witness]
			l.nodes[2].State.Update(func(s *fsm.State) { s.Members.FindMember(n.Node).Witness = true })
			for stream := range history.Audit {
				if got := l.nodes[2].rowSources(stream); len(got) != 2 || got[1] != n.name {
					l.t.Errorf("%s are fetched from %v, and %s is a witness", stream, got, n.name)
				}
			}
		})
	}
}
