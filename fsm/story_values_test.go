package fsm_test

import (
	"strings"
	"time"

	"tandem/billing"
	"tandem/fsm/core"
	"tandem/fsm/rates"
)

// later returns a time that a line gives relative to now, such as from=24h.
func (p *story) later(w words, name string) core.Time {
	if _, ok := w.named[name]; !ok {
		return 0
	}
	return p.now.Add(w.duration(name))
}

// rows parses rates such as 44:0.60/60/1. The form 44:0.60/60/1+0.05 adds a connect fee. The form
// 44:0.60@mon-fri_08:00-18:00>24h<48h applies only in the given hours, starting in 24 hours and ending in 48 hours.
func (p *story) rows(w words) (rows []rates.RateRow) {
	for _, f := range strings.Fields(w.line)[2:] {
		prefix, rest, _ := strings.Cut(f, ":")
		if rest == "" {
			continue
		}
		// "49~EEA" has a class, "49~EEA^" is a surcharge, "49!" is locked, and "49:0.1|60s0.05" has a section.
		r := rates.RateRow{Kind: map[byte]rates.Kind{'^': rates.KindSurcharge, '!': rates.KindLocked}[f[max(len(prefix)-1, 0)]]}
		r.Prefix, r.Class, _ = strings.Cut(strings.TrimRight(prefix, "^!"), "~")
		r.Area = "area-" + r.Prefix
		rest, sections, _ := strings.Cut(rest, "|")
		var err error
		r.Sections, err = billing.ParseSections(strings.ReplaceAll(sections, "s", "="))
		w.check(err)
		instant := func(sign string) (at core.Instant) {
			before, text, ok := strings.Cut(rest, sign)
			if ok {
				d, err := time.ParseDuration(text)
				w.check(err)
				rest, at = before, core.InstantOf(p.now.Add(d))
			}
			return at
		}
		r.Until = instant("<")
		r.From = instant(">")
		rest, r.Period, _ = strings.Cut(rest, "@")
		r.Period = strings.ReplaceAll(r.Period, "_", " ")
		rest, fee, _ := strings.Cut(rest, "+")
		parts := strings.Split(rest, "/")
		r.Price, err = billing.ParsePrice(parts[0])
		w.check(err)
		if len(parts) == 3 {
			r.First, r.Next = uint16(atoi(w, parts[1])), uint16(atoi(w, parts[2]))
		}
		if fee != "" {
			r.ConnectFee = w.amount(fee)
		}
		rows = append(rows, r)
	}
	return rows
}

func atoi(w words, s string) (n int) {
	for _, c := range s {
		n = n*10 + int(c-'0')
	}
	return n
}

func (w words) amount(s string) billing.Amount {
	a, err := billing.ParseAmount(s)
	w.check(err)
	return a
}

func (w words) addr(name, none string) core.Addr {
	a, err := core.ParseAddr(w.text(name, none))
	w.check(err)
	return a
}

func (w words) prefix(s string) core.Prefix {
	p, err := core.ParsePrefix(s)
	w.check(err)
	return p
}
