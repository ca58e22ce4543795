package trace

import (
	"encoding/json"
	"io"
	"net/netip"
	"time"
)

// JSON writes messages as a JSON array, for programs that draw their own ladder diagram.
func JSON(w io.Writer, messages []Message) error {
	type shown struct {
		At      time.Time      `json:"at"`
		From    netip.AddrPort `json:"from"`
		To      netip.AddrPort `json:"to"`
		Summary string         `json:"summary"`
		Text    string         `json:"text"`
	}
	messages = inColumns(messages)
	out := make([]shown, len(messages))
	for i := range messages {
		m := &messages[i]
		from, to := ends(m)
		summary, text := m.describe()
		out[i] = shown{m.At.UTC(), from, to, summary, text}
	}
	return json.NewEncoder(w).Encode(out)
}
