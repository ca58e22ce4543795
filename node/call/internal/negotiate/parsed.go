package negotiate

import "tandem/media/sdp"

// parse is like [sdp.Parse], but remembers its last two results. The steps of a negotiation read the same offer and the
// same answer several times, also across events.
func (m *Media) parse(body []byte) (sdp.Description, error) {
	if m.parsed == nil {
		m.parsed = new([2]sdp.Description)
	}
	for _, d := range m.parsed {
		if d.Is(body) {
			return d, nil
		}
	}
	d, err := sdp.Parse(body)
	if err == nil {
		m.parsed[0], m.parsed[1] = d, m.parsed[0]
	}
	return d, err
}

// parseAudio parses an SDP and finds its main audio or fax stream.
func (m *Media) parseAudio(body []byte) (sdp.Description, sdp.Media, error) {
	d, err := m.parse(body)
	if err != nil {
		return d, sdp.Media{}, err
	}
	audio, err := d.Audio()
	return d, audio, err
}

// formatsOf returns the known formats of the main stream of an SDP. A missing or malformed SDP has none.
func (m *Media) formatsOf(body []byte) sdp.Formats {
	_, audio, _ := m.parseAudio(body)
	return audio.Known
}

// Shrink frees the memory that only speeds up a negotiation. Call it when no negotiation is expected soon.
func (m *Media) Shrink() { m.parsed = nil }
