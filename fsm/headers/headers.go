// Package headers decides which parts of a SIP message "cross", that is, are copied to the other leg of a call, and
// defines the gateway settings and header rules that change this. It validates and stores them, but never touches a
// message: node/call/carry and node/call/rewrite do that.
//
// [Header], [Body] and [Param] look up a row of the table, and [Row.Crosses] applies it to one pair of gateways.
package headers

import (
	"slices"
	"strings"
)

// Crossing says under which condition an item of a message is copied to the other leg of a call.
type Crossing uint8

// The crossings.
const (
	Never   Crossing = iota
	Rebuilt          // the switch writes its own value
	Named            // only if the receiver's pass list has the full name; a wildcard does not match
	Listed           // only if the receiver's pass list matches
	Trusted          // between two trusted gateways, or by the receiver's pass list
	Always
)

// Message is a kind of SIP message.
type Message uint8

// The kinds of messages that the table distinguishes.
const (
	Invite   Message = iota // the INVITE that starts a call
	Request                 // CANCEL, and requests in a dialog such as BYE, INFO and re-INVITE
	Response                // provisional and final responses
)

// Traits are the properties of a row, as a bit set.
type Traits uint8

// The traits of a row.
const (
	Emergency Traits = 1 << iota // always crosses in an emergency call
	Personal                     // can identify a party, so it is withheld together with the party's number
	Protected                    // dialogs, transactions or signatures depend on it, so rules cannot change it
	Secret                       // holds credentials, so rules cannot read it
)

// Row says when a group of headers, body types or URI parameters is copied to the other leg.
type Row struct {
	Names  string      // separated by spaces; a trailing * matches any text
	In     [3]Crossing // indexed by Message
	Traits Traits
	Note   string // for the manual
}

// Path describes the two gateways between which a message travels.
type Path struct {
	From, To               *Settings
	FromTrusted, ToTrusted bool
	Emergency              bool // the call is an emergency call
	Withheld               bool // the sender's identity must be hidden from the receiver
}

// Crosses reports whether the item with the given name is copied to the other leg. The argument list is the receiver's
// pass list for this kind of item.
func (r *Row) Crosses(name string, in Message, p *Path, list string) bool {
	crossing := r.In[in]
	switch {
	case crossing <= Rebuilt:
		return false
	case p.Emergency && r.Traits&Emergency != 0:
		return true
	case p.Withheld && r.Traits&Personal != 0:
		return false
	case crossing == Always, crossing == Trusted && p.FromTrusted && p.ToTrusted:
		return true
	}
	matched, exact := Match(list, name)
	return exact || matched && (crossing == Listed || crossing == Trusted && p.FromTrusted)
}

// Blocks reports whether one of the two gateways has a header on its block list.
func (p *Path) Blocks(name string) bool {
	leaving, _ := Match(p.From.BlockHeaders, name)
	arriving, _ := Match(p.To.BlockHeaders, name)
	return leaving || arriving
}

// Match reports whether a list of patterns matches a name, and whether it contains the name in full. The list has one
// pattern per line. Case is ignored, and a trailing * matches any text.
func Match(list, name string) (matched, exact bool) {
	for list != "" && !exact {
		var pattern string
		pattern, list, _ = strings.Cut(list, "\n")
		exact = strings.EqualFold(pattern, name)
		matched = matched || Matches(pattern, name)
	}
	return matched, exact
}

// Matches reports whether a name matches one pattern, such as "X-*".
func Matches(pattern, name string) bool {
	if prefix, wild := strings.CutSuffix(pattern, "*"); wild {
		return len(name) >= len(prefix) && strings.EqualFold(name[:len(prefix)], prefix)
	}
	return strings.EqualFold(pattern, name)
}

// Header returns the row for a header. The value matters only for Call-Info, whose purpose selects the row.
func Header(name, value string) *Row {
	if strings.EqualFold(name, "Call-Info") {
		value = strings.ReplaceAll(strings.ToLower(value), " ", "")
		has := func(text string) bool { return strings.Contains(value, text) }
		switch {
		case has("answer-after"): // makes a phone answer without ringing
		case slices.ContainsFunc([]string{"purpose=emergency", "purpose=nena-"}, has):
			name = "Call-Info(emergency)"
		case slices.ContainsFunc([]string{"purpose=icon", "purpose=jcard", "call-reason="}, has):
			name = "Call-Info(rcd)"
		case has("purpose=jwscard") && strings.Count(value, "<") == 1:
			name = "Call-Info(redress)"
		}
	}
	return headerIndex.find(name)
}

// Body returns the row for a body part with the given media type, such as "application/pidf+xml". It also reports
// whether the table knows the type.
func Body(mediaType string) (row *Row, known bool) {
	row = bodyIndex.find(mediaType)
	return row, row.Names != "*"
}

// Param returns the row for a URI parameter.
func Param(name string) *Row { return paramIndex.find(name) }

// index finds the row for a name without allocating memory.
type index struct {
	exact map[string]*Row // by lower-case name
	wild  []wildcard      // in the order of the table, whose last row matches everything
}

type wildcard struct {
	pattern string
	row     *Row
}

var headerIndex, bodyIndex, paramIndex = indexOf(headerRows), indexOf(bodyRows), indexOf(paramRows)

func indexOf(rows []Row) index {
	x := index{exact: map[string]*Row{}}
	for i := range rows {
		for name := range strings.FieldsSeq(rows[i].Names) {
			if strings.HasSuffix(name, "*") {
				x.wild = append(x.wild, wildcard{name, &rows[i]})
			} else {
				x.exact[strings.ToLower(name)] = &rows[i]
			}
		}
	}
	return x
}

func (x *index) find(name string) *Row {
	var lower [maxName]byte
	n := copy(lower[:], name)
	for i, c := range lower[:n] {
		if c >= 'A' && c <= 'Z' {
			lower[i] = c - 'A' + 'a'
		}
	}
	if row := x.exact[string(lower[:n])]; row != nil {
		return row
	}
	return x.wild[slices.IndexFunc(x.wild, func(w wildcard) bool { return Matches(w.pattern, name) })].row
}
