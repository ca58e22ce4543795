package trace

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
)

// The distance between two parties in a ladder diagram, in characters. It grows up to wideColumn for H.323, whose
// messages are labelled with the H.245 messages inside them.
const narrowColumn, wideColumn = 28, 58

// arrowEnds is the number of characters in a column that a label cannot use.
const arrowEnds = 7

// maxParties is the maximum number of parties in a ladder diagram. Messages of further parties are omitted.
const maxParties = 8

// Ladder writes a call as a ladder diagram with one line per message. Each line shows the seconds since the first
// message and an arrow from sender to receiver, labelled with a summary of the message.
func Ladder(w io.Writer, messages []Message) error {
	out := bufio.NewWriter(w)
	column := narrowColumn
	for i := range messages {
		if messages[i].isH323() {
			summary, _ := messages[i].describe()
			column = min(max(column, len(summary)+arrowEnds), wideColumn)
		}
	}
	messages = inColumns(messages)
	parties := partiesOf(messages)
	if len(messages) == 0 || len(parties) < 2 {
		return out.Flush()
	}
	names := ""
	for _, p := range parties {
		names += fmt.Sprintf("%-*s", column, p)
	}
	fmt.Fprintf(out, "%8s %s\n", "", strings.TrimRight(names, " "))
	for i := range messages {
		m := &messages[i]
		from, to := ends(m)
		a, b := slices.Index(parties, from), slices.Index(parties, to)
		if a < 0 || b < 0 || a == b {
			continue
		}
		summary, _ := m.describe()
		fmt.Fprintf(out, "%8.3f %s\n", m.At.Sub(messages[0].At).Seconds(), arrow(a, b, len(parties), column, summary))
	}
	return out.Flush()
}

// ends returns the sender and the receiver of a message.
func ends(m *Message) (from, to netip.AddrPort) {
	if m.Direction == In {
		return m.Peer, m.Local
	}
	return m.Local, m.Peer
}

// partiesOf returns the addresses for the columns of a SIP ladder diagram, at most maxParties of them. They are in
// order of first appearance, so each node appears between the peers that it exchanges messages with.
func partiesOf(messages []Message) []netip.AddrPort {
	var parties []netip.AddrPort
	for i := range messages {
		from, to := ends(&messages[i])
		for _, p := range []netip.AddrPort{from, to} {
			if !slices.Contains(parties, p) && len(parties) < maxParties {
				parties = append(parties, p)
			}
		}
	}
	return parties
}

// arrow draws one message: |--- INVITE sdp ------>|
func arrow(from, to, parties, column int, text string) string {
	left, right := min(from, to), max(from, to)
	var b strings.Builder
	for i := range parties - 1 {
		b.WriteByte('|')
		switch {
		case i < left || i >= right:
			b.WriteString(strings.Repeat(" ", column-1))
		case i > left:
			b.WriteString(strings.Repeat("-", column-1))
		default:
			b.WriteString(shaft(text, column-1, from < to && i == right-1, from > to))
		}
	}
	b.WriteByte('|')
	return b.String()
}

// shaft draws the segment of an arrow that contains its label.
func shaft(text string, width int, head, tail bool) string {
	text = " " + text[:min(len(text), width-6)] + " "
	line := "--" + text + strings.Repeat("-", width-2-len(text))
	if head {
		line = line[:width-1] + ">"
	}
	if tail {
		line = "<" + line[1:]
	}
	return line
}

// Outline removes the contents of the messages. Each keeps only its summary for a ladder diagram, passed through edit.
func Outline(messages []Message, edit func(summary string) string) {
	for i := range messages {
		summary, _ := messages[i].describe()
		messages[i].outline, messages[i].Raw = edit(summary), nil
	}
}

// describe returns a summary of the message and its full text.
func (m *Message) describe() (summary, text string) {
	if m.outline != "" {
		return m.outline, m.outline
	}
	if m.isH323() {
		return m.decodeH323()
	}
	return Summary(m.Raw), string(m.Raw)
}

// Summary describes a SIP message in a few words: its method or status, followed by "sdp" if it carries a session
// description.
func Summary(raw []byte) string {
	first, _, _ := bytes.Cut(raw, []byte{'\n'})
	words := strings.Fields(string(printable(bytes.TrimRight(first, "\r"))))
	var text string
	switch {
	case len(words) < 2:
		return "?"
	case strings.HasPrefix(words[0], "SIP/"):
		text = strings.Join(words[1:], " ")
	default:
		text = words[0]
	}
	if _, body, ok := bytes.Cut(raw, []byte("\r\n\r\n")); ok && bytes.HasPrefix(body, []byte("v=0")) {
		text += " sdp"
	}
	return text
}

// printable replaces ASCII control characters, which a terminal might interpret, with dots.
func printable(b []byte) []byte {
	return bytes.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return '.'
		}
		return r
	}, b)
}

// Text writes the messages in full, each under a line with its time, transport, sender and receiver.
func Text(w io.Writer, messages []Message) error {
	out := bufio.NewWriter(w)
	for i := range messages {
		m := &messages[i]
		from, to := ends(m)
		fmt.Fprintf(out, "%s  %s %s > %s\n\n", m.At.UTC().Format("2006-01-02T15:04:05.000Z"), m.Transport, from, to)
		_, text := m.describe()
		for line := range bytes.Lines([]byte(text)) {
			fmt.Fprintf(out, "  %s\n", printable(bytes.TrimRight(line, "\r\n")))
		}
		fmt.Fprintln(out)
	}
	return out.Flush()
}
