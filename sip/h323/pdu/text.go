package pdu

import (
	"fmt"
	"strings"
)

var typeNames = map[Type]string{
	Alerting: "Alerting", CallProceeding: "Call Proceeding", Progress: "Progress", Setup: "Setup", Connect: "Connect",
	SetupAcknowledge: "Setup Acknowledge", ConnectAcknowledge: "Connect Acknowledge", ReleaseComplete: "Release Complete",
	Facility: "Facility", Notify: "Notify", StatusEnquiry: "Status Enquiry", Information: "Information", Status: "Status",
}

var kindNames = []string{
	"UnknownRequest", "UnknownOther", "NotSupported", "MasterSlave", "MasterSlaveAck", "MasterSlaveReject",
	"Capabilities", "CapabilitiesAck", "CapabilitiesReject", "SendCapabilities",
	"OpenChannel", "OpenChannelAck", "OpenChannelReject", "CloseChannel", "CloseChannelAck",
	"RequestCloseChannel", "RequestCloseChannelAck", "RequestMode", "RequestModeAck", "RequestModeReject",
	"RoundTrip", "RoundTripResponse", "UserInput", "EndSession",
}

var codecNames = []string{"unknown", "PCMU", "PCMA", "G722", "G723", "G729", "G729A", "G729B", "G729AB", "GSM", "T38"}

// String returns the name of the message type, such as "Release Complete".
func (t Type) String() string {
	if name, ok := typeNames[t]; ok {
		return name
	}
	return fmt.Sprintf("Q.931 message %#02x", uint8(t))
}

// String returns the name of the constant, such as "OpenChannel".
func (k Kind) String() string { return nameOf(kindNames, int(k)) }

// String returns the name of the constant, such as "G729A", or "unknown".
func (c Codec) String() string { return nameOf(codecNames, int(c)) }

func nameOf(names []string, i int) string {
	if i < len(names) {
		return names[i]
	}
	return fmt.Sprint(i)
}

// String describes the message for a call ladder. The first line holds the type and the kinds of the tunnelled H.245
// messages, such as "Facility (OpenChannel)". Each further line holds one value. There is no final newline.
func (m *Message) String() string {
	var d description
	d.WriteString(m.Type.String())
	var kinds []string
	for _, c := range m.Control {
		kinds = append(kinds, c.Kind.String())
	}
	if kinds != nil {
		fmt.Fprintf(&d, " (%s)", strings.Join(kinds, ", "))
	}
	d.line(true, "Call reference: %d", m.Reference)
	d.line(m.CallID != GUID{}, "Call identifier: %x", m.CallID)
	d.line(m.ConferenceID != GUID{}, "Conference identifier: %x", m.ConferenceID)
	d.line(m.Called != Number{}, "Called number: %s", m.Called.text())
	d.line(m.Calling != Number{}, "Calling number: %s", m.Calling.text())
	d.line(m.Name != "", "Display: %s", m.Name)
	d.line(m.Alias != "", "H.323 ID: %s", m.Alias)
	d.line(m.Source.IsValid(), "Source: %v", m.Source)
	d.line(m.Destination.IsValid(), "Destination: %v", m.Destination)
	d.line(m.Cause != 0, "Cause: %d", m.Cause)
	d.line(m.Progress != 0, "Progress indicator: %d", m.Progress)
	d.line(m.Type == Status, "Call state: %d", m.State)
	d.line(m.Keypad != "", "Keypad: %s", m.Keypad)
	for _, c := range m.FastStart {
		d.line(true, "Fast Connect: %s", c.text(true))
	}
	d.line(m.FastStartRefused, "Fast Connect: refused")
	d.line(m.MediaWaitForConnect, "Media: not before Connect")
	d.line(m.Forwarded, "Reason: call forwarded")
	d.line(!m.TunnellingUnknown, "H.245 tunnelling: %s", yesNo(m.Tunnelling))
	d.line(m.ControlAddress.IsValid(), "H.245 address: %v", m.ControlAddress)
	for _, c := range m.Control {
		d.line(true, "H.245: %s", strings.ReplaceAll(c.String(), "\n", "\n  "))
	}
	return d.String()
}

// String describes the message for a call ladder. The first line holds the kind, and each further line holds one value.
// There is no final newline.
func (c Control) String() string {
	var d description
	d.WriteString(c.Kind.String())
	switch c.Kind {
	case Capabilities, CapabilitiesAck, CapabilitiesReject, RequestMode, RequestModeAck, RequestModeReject, RoundTrip, RoundTripResponse:
		d.line(true, "Sequence number: %d", c.Sequence)
	}
	d.line(c.Kind == MasterSlave, "Terminal type: %d\nRandom number: %d", c.TerminalType, c.Random)
	d.line(c.Kind == MasterSlaveAck, "Receiver is master: %s", yesNo(c.Master))
	d.line(c.Empty, "Capabilities: none")
	for _, f := range c.Formats {
		d.line(true, "Format: %s", f.text())
	}
	d.line(c.Events != 0, "Telephone events: payload type %d", c.Events)
	d.line(c.UserInput, "DTMF signals: yes")
	d.line(c.Channel.Number != 0, "Channel: %s", c.Channel.text(c.Kind == OpenChannel))
	d.line(c.Conflict, "Cause: master-slave conflict")
	d.line(c.Digits != "", "Digits: %s", c.Digits)
	d.line(c.Milliseconds != 0, "Duration: %d ms", c.Milliseconds)
	d.line(len(c.Raw) > 0, "Encoding (%d bytes): %.64x", len(c.Raw), c.Raw)
	return d.String()
}

func (n Number) text() string {
	text := n.Digits
	if n.International {
		text = "+" + text
	}
	if n.Restricted {
		text = strings.TrimSpace(text + " (restricted)")
	}
	return text
}

func (c Channel) text(withFormat bool) string {
	text := fmt.Sprintf("number %d", c.Number)
	if c.Reverse {
		text += ", to the caller"
	}
	if c.Session != 0 {
		text += fmt.Sprintf(", session %d", c.Session)
	}
	if withFormat {
		text += ", " + c.Format.text()
	}
	if c.RTP.IsValid() {
		text += ", RTP " + c.RTP.String()
	}
	if c.RTCP.IsValid() {
		text += ", RTCP " + c.RTCP.String()
	}
	return text
}

func (f Format) text() string {
	text := f.Codec.String()
	if f.Codec == T38 {
		text += fmt.Sprintf(" version %d at %d bit/s", f.Fax.Version, f.Fax.MaxBitRate)
	}
	if f.Milliseconds != 0 {
		text += fmt.Sprintf(" %d ms", f.Milliseconds)
	}
	if f.SilenceSuppression {
		text += " with silence suppression"
	}
	return text
}

func yesNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}

// description is a text of several lines.
type description struct{ strings.Builder }

// line starts a new line if the condition holds.
func (d *description) line(condition bool, format string, args ...any) {
	if condition {
		d.WriteByte('\n')
		fmt.Fprintf(d, format, args...)
	}
}
