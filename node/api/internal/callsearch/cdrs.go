package callsearch

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/fsm/core"
	"tandem/fsm/history"
	"tandem/fsm/number"
	"tandem/node/api/internal/problem"
	"tandem/node/client"
	"tandem/node/data/cdr"
)

// CDRFilter holds the query parameters that select CDRs.
type CDRFilter struct {
	From        time.Time `query:"from" doc:"Only calls that ended at or after this time"`
	To          time.Time `query:"to" doc:"Only calls that ended before this time"`
	Account     string    `query:"account" maxLength:"64" doc:"Customer, reseller or carrier"`
	Number      string    `query:"number" maxLength:"63" doc:"Caller or callee number after normalization"`
	Part        string    `query:"part" minLength:"3" maxLength:"256" doc:"Part of a caller or callee as received or sent, or a whole call ID or SIP Call-ID"`
	Gateway     string    `query:"gateway" maxLength:"64" doc:"Mapping gateway or routing gateway"`
	Reason      string    `query:"reason" maxLength:"32" doc:"End reason" example:"no-answer"`
	Answered    bool      `query:"answered" doc:"Answered calls only"`
	Mode        string    `query:"mode" enum:"none,phone,mapping,bound,card,external,illegal" doc:"Billing mode"`
	Source      string    `query:"source" maxLength:"64" doc:"IP address or network that the INVITE came from" example:"203.0.113.0/24"`
	MinDuration int       `query:"min_duration" minimum:"0" maximum:"10000000" doc:"Only calls that lasted at least this many seconds"`
	MaxDuration int       `query:"max_duration" minimum:"0" maximum:"10000000" doc:"Only calls that lasted at most this many seconds; 0 means no limit"`
	Audio       string    `query:"audio" enum:"bad,no-audio,loss,jitter,delay,good,unknown" doc:"Only answered calls with this verdict about the audio in at least one direction; bad means any problem, and good means both directions. Only for staff"`
	AudioFault  string    `query:"audio_fault" enum:"caller,callee,customer,carrier" doc:"Only calls whose audio had a problem on this side. Only for staff"`
	MaxMOS      float64   `query:"max_mos" minimum:"0" maximum:"5" doc:"Only calls with a known MOS of at most this value in at least one direction; 0 means no limit. Only for staff" example:"3.5"`
}

// Query converts the filter to a query of the CDR store. The error names the invalid parameter.
func (f *CDRFilter) Query() (q cdr.Query, err error) {
	q = cdr.Query{
		From: logTime(f.From), To: logTime(f.To), Account: f.Account, Part: f.Part, Gateway: f.Gateway,
		Answered: f.Answered, Mode: f.Mode,
		MinDuration: time.Duration(f.MinDuration) * time.Second, MaxDuration: time.Duration(f.MaxDuration) * time.Second,
		Audio: cdr.AudioFilter{Verdict: f.Audio, Fault: f.AudioFault, MaxMOS: int64(math.Round(100 * f.MaxMOS))},
	}
	if f.MaxMOS != 0 && !(f.MaxMOS >= 1) { // also rejects NaN
		return q, problem.BadField("query.max_mos", fmt.Sprint(f.MaxMOS), "must be a number from 1 to 5")
	}
	if q.Number, err = number.ParseKeys(f.Number); err != nil {
		return q, problem.BadField("query.number", "", "%v", err)
	}
	if strings.HasPrefix(f.Part, "+") || strings.Contains(f.Part, " ") { // digits with dashes or dots may be a SIP Call-ID
		q.Part = number.Searched(f.Part)
	}
	if f.MaxDuration != 0 && f.MaxDuration < f.MinDuration {
		return q, problem.BadField("query.max_duration", strconv.Itoa(f.MaxDuration), "is less than the minimum duration")
	}
	if q.Reason, err = endReason(f.Reason); err != nil {
		return q, err
	}
	q.Source, err = network("query.source", f.Source)
	return q, err
}

// Purge builds the command for an API request to delete CDRs. The error names the invalid field.
func Purge(p *client.Purge) (*history.PurgeCDRs, error) {
	source, err := network("body.source", p.Source)
	return &history.PurgeCDRs{From: logTime(p.From.Time), To: logTime(p.To.Time), Source: source, Unanswered: p.Unanswered}, err
}

// endReason finds an end reason by its name. It returns 0, which matches every reason, for the empty name.
func endReason(name string) (core.EndReason, error) {
	var names []string
	for r := core.EndNormal; r <= core.LastEndReason; r++ {
		names = append(names, r.String())
	}
	if i := slices.Index(names, name); i >= 0 {
		return core.EndNormal + core.EndReason(i), nil
	} else if name != "" {
		return 0, problem.BadField("query.reason", name, "is not a known end reason").WithHint("use one of %s", strings.Join(names, ", "))
	}
	return 0, nil
}

// network parses the IP address or network in a field of a request. It returns the zero Prefix for the empty text.
func network(field, text string) (core.Prefix, error) {
	if text == "" {
		return core.Prefix{}, nil
	}
	p, err := core.ParsePrefix(text)
	if err != nil {
		return p, problem.BadField(field, text, "is not an IP address or a network").WithHint("write it like 203.0.113.9 or 203.0.113.0/24")
	}
	return p, nil
}

func logTime(t time.Time) core.Time {
	if t.IsZero() {
		return 0
	}
	return core.Time(t.UnixMicro())
}
