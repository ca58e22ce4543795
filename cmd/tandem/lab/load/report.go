package load

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// maxSample is the maximum number of values that are kept for percentiles. At this limit, every second value is dropped
// and the sampling rate is halved.
const maxSample = 1 << 16

// maxProblems is the maximum number of problem descriptions that a report keeps.
const maxProblems = 20

// Report holds the statistics of a load run.
type Report struct {
	Placed     int           `json:"placed"`
	Live       int           `json:"live"`
	Answered   int           `json:"answered"`
	Refused    map[int]int   `json:"refused"`      // by final SIP status; 0: no response
	Completed  int           `json:"completed"`    // calls that were answered and have ended
	Cut        int           `json:"cut"`          // completed calls that the switch ended
	ByesLost   int           `json:"byes_lost"`    // completed calls whose BYE got no 200
	SetupP50   time.Duration `json:"setup_p50_ns"` // time from the INVITE to the 200
	SetupP90   time.Duration `json:"setup_p90_ns"`
	SetupP99   time.Duration `json:"setup_p99_ns"`
	SetupMax   time.Duration `json:"setup_max_ns"`
	RTPSent    uint64        `json:"rtp_sent"`
	RTPGot     uint64        `json:"rtp_received"`
	RTPLost    uint64        `json:"rtp_lost"`
	GapP50     time.Duration `json:"gap_p50_ns"` // median of each call's longest gap in the audio
	GapP99     time.Duration `json:"gap_p99_ns"`
	LongestGap time.Duration `json:"longest_gap_ns"`
	Problems   []string      `json:"problems"`
}

// Failed returns the number of calls that were not answered.
func (r Report) Failed() int {
	sum := 0
	for _, n := range r.Refused {
		sum += n
	}
	return sum
}

// Loss returns the fraction of RTP packets that were lost.
func (r Report) Loss() float64 {
	if r.RTPGot+r.RTPLost == 0 {
		return 0
	}
	return float64(r.RTPLost) / float64(r.RTPGot+r.RTPLost)
}

// sample stores durations for computing percentiles. When there are many, it keeps only every nth duration, where n is
// the field step.
type sample struct {
	values []time.Duration
	step   int
	skip   int
}

func (s *sample) add(d time.Duration) {
	if s.skip++; s.skip < s.step {
		return
	}
	s.skip = 0
	if s.values = append(s.values, d); len(s.values) == maxSample {
		for i := range s.values[:maxSample/2] {
			s.values[i] = s.values[2*i]
		}
		s.values = s.values[:maxSample/2]
		s.step = max(2, 2*s.step)
	}
}

// percentiles returns the given percentiles, or zeros if the sample is empty.
func (s *sample) percentiles(p ...int) []time.Duration {
	out := make([]time.Duration, len(p))
	if sorted := slices.Sorted(slices.Values(s.values)); len(sorted) > 0 {
		for i := range p {
			out[i] = sorted[len(sorted)*p[i]/100]
		}
	}
	return out
}

// report accumulates a Report. It is safe for concurrent use.
type report struct {
	mu     sync.Mutex // guards all fields
	sum    Report
	setups sample
	gaps   sample
}

func (r *report) init() { r.sum.Refused = map[int]int{} }

func (r *report) answered(setup time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sum.Answered++
	r.sum.SetupMax = max(r.sum.SetupMax, setup)
	r.setups.add(setup)
}

func (r *report) ended(o Outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sum.RTPSent += o.RTP.Sent
	r.sum.RTPGot += o.RTP.Received
	r.sum.RTPLost += o.RTP.Lost
	if o.Voice && o.Answered() {
		r.sum.LongestGap = max(r.sum.LongestGap, o.Gap())
		r.gaps.add(o.Gap())
	}
	if !o.Answered() {
		r.sum.Refused[o.Status]++
		return
	}
	r.sum.Completed++
	if o.Cut {
		r.sum.Cut++
	}
	if o.ByeLost {
		r.sum.ByesLost++
	}
}

func (r *report) problem(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.sum.Problems) < maxProblems {
		r.sum.Problems = append(r.sum.Problems, text)
	}
}

func (r *report) snapshot(placed, live int) Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := r.sum
	out.Placed, out.Live = placed, live
	out.Refused = maps.Clone(r.sum.Refused)
	out.Problems = slices.Clone(r.sum.Problems)
	setups, gaps := r.setups.percentiles(50, 90, 99), r.gaps.percentiles(50, 99)
	out.SetupP50, out.SetupP90, out.SetupP99 = setups[0], setups[1], setups[2]
	out.GapP50, out.GapP99 = gaps[0], gaps[1]
	return out
}
