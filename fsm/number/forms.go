package number

import (
	"cmp"
	"iter"
	"slices"
	"strings"
)

// Parties holds the numbers of one call in all their forms: as received, after each rewrite, and as sent. Number lists,
// calling rights and fraud rules check every form, so that no dial plan can hide a number from a rule.
type Parties struct {
	Caller, Callee Forms
	Routing        Forms // the routing number of a ported callee; zero if there is none
	// Translated is the called number after a routing gateway's number table or dial plan has replaced the dialled
	// number. The carrier charges for the translated number.
	Translated string
	// Misdialled is set if a routing gateway's dial plan converts the callee to national format, and the result looks
	// like a different kind of number. For example, the dial plan 49:0 turns 490882123 into 00882123, which the carrier
	// would read as an international number.
	Misdialled bool
}

// SendCallee records that an outbound dial plan has rewritten the callee to n. The argument rest is the part of the
// callee that the dial plan has kept.
func (p *Parties) SendCallee(n, rest string) {
	f := &p.Callee
	for !strings.HasSuffix(n, rest) { // a rule with * or a regular expression may keep only the end of rest
		rest = rest[1:]
	}
	p.Misdialled = p.Misdialled || f.misdials(n, rest)
	other := f.destination(n, rest)
	if f.Send(n, rest); other != "" {
		f.become(other)
		p.Translated = other
	}
}

// destination returns the new called number, in international format, if a dial plan has redirected the call to a
// different destination. The argument n is the dial plan's output. The result is "" if the dial plan only added or
// removed a prefix, or converted the number to national format.
func (f *Forms) destination(n, rest string) string {
	dialled := Bare(n[strings.LastIndexByte(strings.TrimSuffix(n, rest), '#')+1:]) // without a tech prefix
	number, sent := International(f.Number), International(strings.TrimPrefix(dialled, "+"))
	code := countryCode(number)
	added, kept := strings.CutSuffix(sent, number[len(code):])
	switch {
	case strings.HasSuffix(Bare(n), number), strings.HasSuffix(number, sent), techBeforeNational(sent, number) != "", national(sent, number):
		return ""
	case len(rest) > LongestExtension && len(Bare(rest)) > len(number)-max(len(code), 1) && !strings.HasPrefix(number, "0"):
		// The destination is unchanged. The dial plan replaced fewer digits than the country code has, so those digits
		// are taken to be our own routing prefix, which the plan exchanged for the carrier's tech prefix.
		return ""
	case kept && code != "" && added != countryCode(sent) && !strings.HasPrefix(added, code):
		return "" // a tech prefix has taken the place of the country code
	}
	trunk := trunkPrefix(code)
	if whole := code + strings.TrimPrefix(dialled, trunk); strings.HasPrefix(dialled, cmp.Or(trunk, "0")) && national(dialled, whole) {
		return whole // another number of the same country, in national format
	}
	return sent
}

// misdials reports whether a carrier could misread n, the number after rewriting by a dial plan. This happens if the
// dial plan removed the country code, and the digits that followed it look like a trunk prefix or an international
// prefix.
func (f *Forms) misdials(n, rest string) bool {
	number := International(f.Number)
	if code := countryCode(number); code != "" && len(Bare(rest)) <= len(number)-len(code) {
		if digits := number[len(code):]; strings.HasSuffix(Bare(n), digits) {
			return !strings.HasSuffix(Bare(n), number) && escapes(code, strings.TrimSuffix(Bare(n), digits), digits)
		}
	}
	// The customer may have dialled a steering prefix (digits that select a route) before the country code. For
	// example, the dial plan "9949:0" replaces the steering prefix 99 and the country code 49 with 0.
	removed, added := strings.TrimSuffix(f.Current, rest), strings.TrimSuffix(n, rest)
	for i := max(len(removed)-3, 1); i < len(removed) && len(rest) > LongestExtension; i++ {
		code := removed[i:]
		if trunk := trunkPrefix(code); code == countryCode(code+rest) && !strings.HasSuffix(added, code) &&
			trunk != "" && strings.HasSuffix(added, trunk) && escapes(code, added, rest) {
			return true
		}
	}
	return false
}

// Forms holds the forms that one number takes on its way through the switch: as received, after each dial plan and
// number table, and as sent. A copy of a Forms can be changed without affecting the original.
type Forms struct {
	Received string // as received, without the tech prefix of the mapping gateway
	Current  string // the result of the latest step; used for routing or sent to the carrier
	Number   string // the number itself: the latest form without steering and tech prefixes
	Steering string // the prefix that a mapping gateway added for a routing gateway to remove; see [Forms.Steer]
	Phone    string // the phone or access number that this number leads to as an alias or DID, if any
	// Shown holds other numbers that may be displayed to the callee as the caller ID, such as the number in
	// P-Asserted-Identity. Only deny rules apply to these numbers.
	Shown []string
	// Planned is set if the numbering plans apply to the number. Deny rules then also see it without a trunk prefix after
	// the country code, and without extra digits at its end.
	Planned bool
	// National is set if the number may be a Chinese mobile number without its country code. Its eleven digits begin with 1, but
	// a rule for all of 001 does not match it. A rule for a range in North America, such as 001900, still does.
	National bool

	earlier []string // the forms other than Number
}

// Form is one way of writing a number, such as in national format or with a tech prefix.
type Form struct {
	Digits string
	// Least is the length of the shortest rule prefix that may match this form of the number. For example, a dial plan
	// adds the steering prefix 99 to a UK number, giving 99442079460000. A rule for 9944 should match, but a rule for
	// Azerbaijan (994) must not.
	Least int
	// Local is set if this form of the number does not begin with a country code, so its first digits do not identify
	// the destination. This is the case if it begins with a gateway selection prefix or a tech prefix, or is in a
	// national format without a leading 0.
	Local bool
}

// Under reports whether the number begins with one of the given prefixes, which must be sorted. Prefixes shorter than
// f.Least digits are ignored.
func (f Form) Under(prefixes []string) bool {
	p, found := Longest(prefixes, f.Digits)
	return found && len(p) >= f.Least
}

// LongestExtension is the maximum length of a number that is treated as an extension or a short code.
const LongestExtension = 6

// Received returns the initial [Forms] for a phone number, before any rewriting.
func Received(n string) Forms { return Forms{Received: n, Current: n, Number: n} }

// Rewrite makes n the current form of the number. Call it when a number table or an inbound dial plan has changed the
// number.
func (f *Forms) Rewrite(n string) {
	if n != f.Current {
		f.keep(f.Current)
		f.Current, f.Steering = n, ""
		f.become(n)
	}
}

// Steer separates the steering prefix from the number. Call it after all inbound dial plans have been applied.
//
// A steering prefix selects routing gateways: an inbound dial plan adds it, and the routing gateway removes it. The
// argument is the sorted list of prefixes that routing gateways remove, and Steer looks only for these prefixes. It
// never treats the number's own country code as a steering prefix.
func (f *Forms) Steer(removed []string) {
	dialled := International(f.Received)
	prefix, found := Longest(removed, f.Current)
	if added, kept := strings.CutSuffix(f.Current, dialled); kept && added != "" && slices.Contains(removed, added) {
		prefix = added // use only the added digits; another gateway's longer prefix would cut into the number
	}
	rest := f.Current[len(prefix):]
	if !found || rest == "" || prefix == countryCode(f.Current) && national(rest, f.Current) {
		return
	}
	if rest == f.Received || rest == dialled || !strings.HasPrefix(dialled, prefix) {
		f.Steering = prefix
		f.become(rest)
	}
}

// Send records the number that an outbound dial plan has produced. The first argument is the new number. The second is
// the end of the old number, which the dial plan copied unchanged (see [Plan.Rest]).
func (f *Forms) Send(n, rest string) {
	before, sent := strings.TrimPrefix(f.Current, "+"), strings.TrimPrefix(n, "+")
	f.Current = n
	f.keep(sent)
	// A # marks the end of a tech prefix only if the dial plan added it, and not if the caller dialled it.
	tech := strings.LastIndexByte(strings.TrimSuffix(sent, rest), '#')
	switch plain := International(sent[tech+1:]); {
	case f.uncovers(sent, International(rest)):
		f.Steering = ""
		f.become(International(rest))
	case national(f.Number, plain):
		f.become(plain)
	case strings.HasSuffix(sent, f.Number), national(sent, f.Number), techBeforeNational(sent, f.Number) != "":
		// The dial plan has added a tech prefix, converted the number to national format, or both.
	case plain != "" && strings.HasSuffix(before, plain): // the plan has removed a prefix
		f.become(plain)
	case len(rest) > LongestExtension: // the plan may have exchanged a steering prefix for a tech prefix
		f.keep(rest)
	}
}

// uncovers reports whether a dial plan has changed the destination by removing only part of a prefix. The prefix is
// either the country code or a steering prefix, which an earlier dial plan added to select gateways. For example,
// 9981312345678 appears to be in Uzbekistan (998). The dial plan "99:" removes 99 and leaves 81312345678, which is a
// number in Japan (81).
func (f *Forms) uncovers(sent, kept string) bool {
	if left, ok := strings.CutSuffix(kept, f.Number); ok {
		return left != "" && left != f.Steering && strings.HasSuffix(f.Steering, left)
	}
	removed, ok := strings.CutSuffix(f.Number, kept)
	return ok && len(removed) < len(countryCode(f.Number)) && !strings.HasSuffix(sent, f.Number) && f.form(kept).Local
}

// Leave records that the number is sent to the carrier in its current form. A dial plan may have added a steering
// prefix, which is meant only for selecting gateways. If that prefix has not been removed, it is from now on treated as
// part of the called number.
func (f *Forms) Leave() {
	if f.Steering != "" && strings.HasSuffix(f.Current, f.Steering+f.Number) {
		f.become(f.Steering + f.Number)
		f.Steering = ""
	}
}

// Show records a number that the callee may see as the caller ID, given as the user part of a URI. Only the digits are
// kept, because some carriers drop letters too. A number that is no longer than an extension is ignored.
func (f *Forms) Show(user string) {
	user, _, _ = strings.Cut(user, ";")
	var digits []byte
	for i := 0; i < len(user); i++ {
		c := user[i]
		if c == '%' {
			c, i = unescape(user, i)
		}
		if c >= '0' && c <= '9' {
			digits = append(digits, c)
		}
	}
	if len(digits) > LongestExtension && string(digits) != f.Number {
		f.Shown = append(slices.Clip(f.Shown), string(digits))
	}
}

func (f *Forms) become(n string) {
	old := f.Number
	f.Number = n
	f.keep(old)
}

func (f *Forms) keep(n string) {
	if n != f.Number && !slices.Contains(f.earlier, n) {
		f.earlier = append(slices.Clip(f.earlier), n)
	}
}

// Extends reports whether rewriting has produced a new form of the phone number. The argument holds the forms before
// the rewriting, and f must have been derived from it.
func (f *Forms) Extends(old *Forms) bool {
	return f.Number != old.Number || len(f.earlier) != len(old.earlier)
}

// All yields every form of the number that must be checked against deny rules. These include the number without * and
// #, which some carriers ignore, and the number without the international prefix 00 or 011. All yields nothing for an
// anonymous caller.
func (f *Forms) All() iter.Seq[Form] {
	return func(yield func(Form) bool) {
		spell := func(n string) bool {
			form, bare, plain := f.form(n), Bare(n), International(n)
			if form.Local && Bare(f.Number) == f.Number { // any * or # belongs to the prefix of a dial plan
				return yield(form)
			}
			return n == "" || yield(form) && (bare == n || yield(f.form(bare))) &&
				(plain == bare || national(bare, f.Number) || yield(f.form(plain))) &&
				(!f.Planned || form.Local || f.corrected(plain, yield))
		}
		if !spell(f.Number) || slices.ContainsFunc(f.earlier, func(n string) bool { return !spell(n) }) {
			return
		}
		// Also consider each #-separated part of the number on its own. Some carriers treat # as the end of a tech
		// prefix or as the end of the number, and may therefore dial just one part.
		for part := range strings.SplitSeq(f.Number, "#") {
			if part != f.Number && len(part) > LongestExtension && !spell(part) {
				return
			}
		}
		for _, n := range f.Shown {
			if !spell(n) {
				return
			}
		}
		if f.Phone != "" && !yield(Form{Digits: f.Phone, Least: len(f.Phone)}) {
			return
		}
		if f.Planned && !f.dialled(International(f.Number), yield) {
			return
		}
		if len(f.Number) > LongestExtension { // an operator may have listed the whole number as it is dialled
			yield(Form{Digits: "00" + f.Number, Least: len(f.Number) + 2})
		}
	}
}

// dialled yields the ways of dialling the international number n, because an operator may write a rule in any of them:
// after 00, after 011, and with a trunk 0 after the country code. It reports whether the iteration continues.
func (f *Forms) dialled(n string, yield func(Form) bool) bool {
	n, _ = DropTrunk(n)
	r := rangeOf(n)
	if !Possible(n) && !r.overlong() {
		return true
	}
	// The spellings share one allocation.
	code := countryCode(n)
	all := "00" + n + "011" + n + code + "0" + n[len(code):]
	exit, american, trunked := all[:len(n)+2], all[len(n)+2:2*len(n)+5], all[2*len(n)+5:]
	spellings := []Form{{exit, len(code) + 2, true}, {american, len(code) + 3, true}, {trunked, len(code) + 2, true}}
	if code == "1" && f.National {
		spellings[0].Least++
		spellings[1].Least++
	}
	if trunkPrefix(code) != "0" || n[len(code)] == '0' {
		spellings = spellings[:2]
	}
	for _, s := range spellings {
		if !yield(s) {
			return false
		}
		for end := len(n) - 1; r.overlong() && end > LongestExtension; end-- { // without the extra digits
			if cut := s.Digits[:len(s.Digits)-len(n)+end]; r.has(end-r.code) && !yield(Form{cut, len(cut) + 1, true}) {
				return false
			}
		}
	}
	return true
}

// corrected yields the numbers that a carrier may reach if it gets the international number n and forgives its mistakes.
// It reports whether the iteration continues.
func (f *Forms) corrected(n string, yield func(Form) bool) bool {
	if short, _ := DropTrunk(n); short != n {
		if n = short; !yield(Form{Digits: n}) {
			return false
		}
	}
	// A shortened number matches only as a whole, because the longer number has the same prefixes and type.
	whole := func(n string) bool { return yield(Form{Digits: n, Least: len(n) + 1, Local: true}) }
	for r, end := rangeOf(n), len(n)-1; r.overlong() && end > LongestExtension; end-- {
		if !r.has(end - r.code) {
			continue
		}
		if !whole(n[:end]) {
			return false
		}
		for _, other := range f.earlier { // such as the national format
			if cut, ok := strings.CutSuffix(other, n[end:]); ok && len(cut) > LongestExtension && f.Same(other, n) && !whole(cut) {
				return false
			}
		}
	}
	return true
}

// corrects reports whether n and the number itself differ only by a trunk prefix or by the number's extra digits.
func (f *Forms) corrects(n string) bool {
	n, _ = DropTrunk(International(n))
	own, _ := DropTrunk(International(f.Number))
	return n == own || len(n) > LongestExtension && strings.HasPrefix(own, n) && rangeOf(own).overlong()
}

// form wraps a phone number in a Form. It sets Form.Least, the length of the shortest rule prefix that may match the
// number. This minimum keeps a rule for a country code from matching the first digits of a gateway selection prefix, a
// tech prefix or a national number.
func (f *Forms) form(n string) Form {
	prefix, prefixed := strings.CutSuffix(n, f.Number)
	beyondCountry := max(len(Country(n)), 3) + 1
	switch least := f.past(prefix); {
	case prefixed && least > 0 && prefix == f.Steering:
		return Form{n, least, true}
	// A Russian number (79...) that is dialled with the outside line prefix 9 must not match the premium code 979.
	case prefixed && least > 0:
		return Form{n, max(least, beyondCountry), true}
	// A rule for a country code must not match a national number. For example, New York's area code 212 must not be
	// mistaken for Morocco's country code.
	case national(n, f.Number) && n[0] != '0', subscriber(n, f.Number):
		return Form{n, beyondCountry, true}
	}
	if tech := techBeforeNational(n, f.Number); tech != "" {
		return Form{n, max(len(tech)+2, beyondCountry), true}
	}
	return Form{Digits: n}
}

// past returns the combined length of a steering or tech prefix and the country code that follows it. It returns 0 if
// the prefix is empty, or if its digits could be part of the destination number itself.
func (f *Forms) past(prefix string) int {
	if prefix == "" || len(f.Number) <= LongestExtension || prefix == countryCode(prefix+f.Number) {
		return 0
	}
	return len(prefix) + max(len(countryCode(f.Number)), 1)
}

// Admitting yields the variants of a number that are checked against an allow list. The first variant is f.Number,
// which is the number without any tech prefix or steering prefix (see [Forms.Steer]). The variants with such a prefix
// follow, and they match only list entries that contain the whole prefix. If the parameter "dialled" is true, Admitting
// also yields the number as it was dialled, before any dial plan.
func (f *Forms) Admitting(dialled bool) iter.Seq[Form] {
	return func(yield func(Form) bool) {
		if !yield(Form{Digits: f.Number}) {
			return
		}
		for _, n := range f.earlier {
			var more bool
			switch prefix, prefixed := strings.CutSuffix(n, f.Number); {
			case !prefixed:
				more = !dialled || yield(Form{Digits: n})
			case dialled && n == f.Received:
				more = yield(Form{Digits: n, Least: len(prefix)})
			default:
				more = yield(Form{Digits: prefix, Least: len(prefix)}) && yield(Form{Digits: n, Least: max(f.past(prefix), len(prefix))})
			}
			if !more {
				return
			}
		}
	}
}

// Permitted reports whether the number passes the given sorted lists of allowed and denied prefixes. A number has
// several forms, such as national and international format. At least one form must be allowed, and no form may be
// denied. For each form, the longest matching prefix decides.
//
// If the last argument is true, the number as the customer dialled it is checked too. Use this for a mapping gateway,
// whose prefixes may be written in the customer's dialling format.
func (f *Forms) Permitted(allow, deny []string, dialled bool) bool {
	if len(allow)+len(deny) == 0 {
		return true
	}
	if dialled && (Form{Digits: f.Received}).denied(allow, deny) || f.Denied(allow, deny) {
		return false
	}
	return Any(f.Admitting(dialled), func(n Form) bool {
		return permitted(allow, deny, n.Digits) && (len(allow) == 0 || n.Under(allow))
	})
}

// Denied reports whether any form of the number has a denied prefix, and no longer allowed prefix.
func (f *Forms) Denied(allow, deny []string) bool {
	return Any(f.All(), func(n Form) bool { return n.denied(allow, deny) })
}

func (f Form) denied(allow, deny []string) bool {
	f.Least = max(f.Least, 1) // an empty deny prefix applies only if no allow prefix matches
	return f.Under(deny) && !permitted(allow, deny, f.Digits)
}

// Any reports whether match is true for one of the forms.
func Any(forms iter.Seq[Form], match func(Form) bool) bool {
	for n := range forms {
		if match(n) {
			return true
		}
	}
	return false
}

// Same reports whether its two arguments are the same phone number, possibly in different formats. It reports false if
// a dial plan has replaced the number with a different number.
func (f *Forms) Same(a, b string) bool {
	spells := func(n string) bool {
		return n == f.Number || len(f.Number) > LongestExtension && strings.HasSuffix(Bare(n), f.Number) || national(n, f.Number) ||
			f.Planned && f.corrects(n)
	}
	return International(a) == International(b) || spells(a) && spells(b)
}

// Identity returns the caller number under which the blacklist counts call attempts. It is given the number as received
// and as rewritten by the dial plan. If the dial plan changed only the format, Identity uses the rewritten number.
// Otherwise it uses the received number, because the rewritten one may not identify the caller. For example, a dial
// plan may give all callers the same number.
func Identity(received, rewritten string) string {
	if len(rewritten) > LongestExtension && strings.HasSuffix(Bare(received), Bare(rewritten)) || national(received, rewritten) {
		received = rewritten
	}
	if plain := strings.TrimPrefix(Bare(received), "00"); len(plain) > LongestExtension {
		return plain
	}
	return received
}

// CalleePermitted reports whether the allowed and denied prefixes permit both the callee and its routing number.
func (p *Parties) CalleePermitted(allow, deny []string, dialled bool) bool {
	return p.Callee.Permitted(allow, deny, dialled) && (p.Routing.Number == "" || p.Routing.Permitted(allow, deny, false))
}
