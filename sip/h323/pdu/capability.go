package pdu

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"tandem/sip/h323/internal/per"
)

// H.245 states packet sizes in frames or bytes, and bit rates in hundreds. These constants convert them. G.711 and
// G.722 need no constant, because their frames last one millisecond (H.225.0 section 6.2.1).
const (
	g729Frame     = 10  // milliseconds
	g723Frame     = 30  // milliseconds
	gsmFrame      = 20  // milliseconds
	gsmFrameBytes = 33  // the size of a GSM packet is given in bytes
	bitRateUnit   = 100 // bits per second
	maxFrames     = 256
)

const (
	defaultPacket = 20  // milliseconds, for a Format that states none
	maxJitter     = 250 // milliseconds; the maximumAudioDelayJitter that is announced
)

// control returns the capabilities that the sender can receive. Its descriptors give the order of preference (H.245
// section B.2.2.1), and entries that no descriptor mentions come last.
func (s *capabilitySet) control() Control {
	c := Control{Kind: Capabilities, Sequence: s.SequenceNumber, Empty: s.CapabilityTable == nil && s.CapabilityDescriptors == nil}
	formats := map[uint16]Format{}
	var order, unlisted []uint16
	for _, entry := range s.CapabilityTable {
		e := entry.Capability
		if e == nil {
			continue
		}
		formats[entry.CapabilityTableEntryNumber] = cmp.Or(
			cmp.Or(e.ReceiveAudioCapability, e.ReceiveAndTransmitAudioCapability).format(),
			cmp.Or(e.ReceiveDataApplicationCapability, e.ReceiveAndTransmitDataApplicationCapability).format())
		unlisted = append(unlisted, entry.CapabilityTableEntryNumber)
		if input := cmp.Or(e.ReceiveUserInputCapability, e.ReceiveAndTransmitUserInputCapability); input != nil && input.DTMF != nil {
			c.UserInput = true
		}
		if events := e.ReceiveRTPAudioTelephonyEventCapability; events != nil && c.Events == 0 {
			c.Events = events.DynamicRTPPayloadType
		}
	}
	for _, d := range s.CapabilityDescriptors {
		for _, alternatives := range d.SimultaneousCapabilities {
			order = append(order, alternatives...)
		}
	}
	for _, number := range append(order, unlisted...) {
		c.Formats = addFormat(c.Formats, formats[number])
	}
	return c
}

// addFormat appends f unless its codec is unknown or already in the list.
func addFormat(formats []Format, f Format) []Format {
	if f.Codec == UnknownCodec || slices.ContainsFunc(formats, func(g Format) bool { return g.Codec == f.Codec }) {
		return formats
	}
	return append(formats, f)
}

// newCapabilitySet offers the audio formats as alternatives to each other. Fax and each DTMF method can be used at the
// same time as the audio.
func newCapabilitySet(c *Control) (*capabilitySet, error) {
	s := &capabilitySet{SequenceNumber: c.Sequence, ProtocolIdentifier: h245Version}
	if c.Empty {
		return s, nil
	}
	add := func(e capability) uint16 {
		number := uint16(len(s.CapabilityTable) + 1)
		s.CapabilityTable = append(s.CapabilityTable, capabilityEntry{number, &e})
		return number
	}
	var audio, fax, events []uint16
	for _, f := range c.Formats {
		switch data, err := newDataType(f); {
		case err != nil:
			return nil, err
		case data.Data != nil:
			fax = append(fax, add(capability{ReceiveAndTransmitDataApplicationCapability: data.Data}))
		default:
			audio = append(audio, add(capability{ReceiveAudioCapability: data.AudioData}))
		}
	}
	text := add(capability{ReceiveUserInputCapability: &inputCapability{BasicString: &per.Null{}}})
	signal := add(capability{ReceiveUserInputCapability: &inputCapability{DTMF: &per.Null{}}})
	if c.Events != 0 {
		e := &eventCapability{DynamicRTPPayloadType: c.Events, AudioTelephoneEvent: []byte("0-16")}
		events = append(events, add(capability{ReceiveRTPAudioTelephonyEventCapability: e}))
	}
	sets := slices.DeleteFunc([][]uint16{audio, fax, {text, signal}, events}, func(set []uint16) bool { return set == nil })
	s.CapabilityDescriptors = []capabilityDescriptor{{CapabilityDescriptorNumber: 1, SimultaneousCapabilities: sets}}
	none := multipointCapability{MediaDistributionCapability: []distributionCapability{{}}}
	s.MultiplexCapability = &multiplexCapability{H2250Capability: &h2250Capability{
		MaximumAudioDelayJitter:     maxJitter,
		ReceiveMultipointCapability: none, TransmitMultipointCapability: none, ReceiveAndTransmitMultipointCapability: none,
	}}
	return s, nil
}

// format returns the zero value if a is nil or its codec is unknown.
func (a *audioCapability) format() Format {
	switch {
	case a == nil:
	case a.G711Ulaw64k != nil:
		return Format{Codec: PCMU, Milliseconds: *a.G711Ulaw64k}
	case a.G711Alaw64k != nil:
		return Format{Codec: PCMA, Milliseconds: *a.G711Alaw64k}
	case a.G72264k != nil:
		return Format{Codec: G722, Milliseconds: *a.G72264k}
	case a.G7231 != nil:
		return Format{Codec: G723, Milliseconds: a.G7231.MaxAlSDUAudioFrames * g723Frame, SilenceSuppression: a.G7231.SilenceSuppression}
	case a.G729 != nil:
		return Format{Codec: G729, Milliseconds: *a.G729 * g729Frame}
	case a.G729AnnexA != nil:
		return Format{Codec: G729A, Milliseconds: *a.G729AnnexA * g729Frame}
	case a.G729wAnnexB != nil:
		return Format{Codec: G729B, Milliseconds: *a.G729wAnnexB * g729Frame}
	case a.G729AnnexAwAnnexB != nil:
		return Format{Codec: G729AB, Milliseconds: *a.G729AnnexAwAnnexB * g729Frame}
	case a.GSMFullRate != nil:
		return Format{Codec: GSM, Milliseconds: max(1, a.GSMFullRate.AudioUnitSize/gsmFrameBytes) * gsmFrame}
	}
	return Format{}
}

// format returns the zero value unless d is T.38 over UDPTL.
func (d *dataCapability) format() Format {
	if d == nil {
		return Format{}
	}
	return d.Application.T38Fax.format(d.MaxBitRate)
}

func (c *faxCapability) format(bitRate uint32) Format {
	if c == nil || c.T38FaxProtocol.UDP == nil {
		return Format{}
	}
	clamp := func(n int64) uint32 { return uint32(min(max(n, 0), math.MaxUint32)) }
	profile := &c.T38FaxProfile
	options := orZero(profile.T38FaxUDPOptions)
	return Format{Codec: T38, Fax: Fax{
		Version: profile.Version, MaxBitRate: min(bitRate, math.MaxUint32/bitRateUnit) * bitRateUnit,
		MaxBuffer: clamp(orZero(options.T38FaxMaxBuffer)), MaxDatagram: clamp(orZero(options.T38FaxMaxDatagram)),
		LocalTCF: profile.T38FaxRateManagement.LocalTCF != nil, FEC: options.T38FaxUDPEC.T38UDPFEC != nil,
	}}
}

// newDataType returns the audio or data capability for f. The size of a packet is rounded down to whole frames.
func newDataType(f Format) (dataType, error) {
	frames := func(length uint16) *uint16 {
		return new(min(max(cmp.Or(f.Milliseconds, defaultPacket)/length, 1), maxFrames))
	}
	a := &audioCapability{}
	switch f.Codec {
	case PCMU:
		a.G711Ulaw64k = frames(1)
	case PCMA:
		a.G711Alaw64k = frames(1)
	case G722:
		a.G72264k = frames(1)
	case G723:
		a.G7231 = &g723Capability{*frames(g723Frame), f.SilenceSuppression}
	case G729:
		a.G729 = frames(g729Frame)
	case G729A:
		a.G729AnnexA = frames(g729Frame)
	case G729B:
		a.G729wAnnexB = frames(g729Frame)
	case G729AB:
		a.G729AnnexAwAnnexB = frames(g729Frame)
	case GSM:
		a.GSMFullRate = &gsmCapability{AudioUnitSize: min(*frames(gsmFrame), maxFrames/gsmFrameBytes) * gsmFrameBytes}
	case T38:
		d := &dataCapability{MaxBitRate: f.Fax.MaxBitRate / bitRateUnit}
		d.Application.T38Fax = newFaxCapability(f.Fax)
		return dataType{Data: d}, nil
	default:
		return dataType{}, fmt.Errorf("H.245 has no capability for the codec %v", f.Codec)
	}
	return dataType{AudioData: a}, nil
}

func newFaxCapability(f Fax) *faxCapability {
	c := &faxCapability{T38FaxProtocol: dataProtocol{UDP: &per.Null{}}}
	options := &faxOptions{T38FaxMaxBuffer: orNil(int64(f.MaxBuffer)), T38FaxMaxDatagram: orNil(int64(f.MaxDatagram))}
	c.T38FaxProfile.Version, c.T38FaxProfile.T38FaxUDPOptions = f.Version, options
	if !f.LocalTCF {
		c.T38FaxProfile.T38FaxRateManagement.TransferredTCF = &per.Null{}
	}
	if !f.FEC {
		options.T38FaxUDPEC.T38UDPRedundancy = &per.Null{}
	}
	return c
}

// formats returns the known formats in all requested modes, in the sender's order of preference.
func (r *requestMode) formats() (formats []Format) {
	for _, mode := range r.RequestedModes {
		for _, e := range mode {
			if d := e.Type.DataMode; d != nil {
				formats = addFormat(formats, d.Application.T38Fax.format(d.BitRate))
			} else if a := e.Type.AudioMode; a != nil {
				formats = addFormat(formats, a.format())
			}
		}
	}
	return formats
}

// format leaves Milliseconds at zero for the codecs whose mode does not state the size of a packet.
func (a *audioMode) format() Format {
	switch {
	case a.G711Ulaw64k != nil:
		return Format{Codec: PCMU}
	case a.G711Alaw64k != nil:
		return Format{Codec: PCMA}
	case a.G72264k != nil:
		return Format{Codec: G722}
	case a.G729 != nil:
		return Format{Codec: G729}
	case a.G729AnnexA != nil:
		return Format{Codec: G729A}
	case a.G7231 != nil:
		return Format{Codec: G723, SilenceSuppression: a.G7231.Choice >= g723SuppressedLowRate}
	}
	return (&audioCapability{G729wAnnexB: a.G729wAnnexB, G729AnnexAwAnnexB: a.G729AnnexAwAnnexB, GSMFullRate: a.GSMFullRate}).format()
}

// newRequestMode requests each format as a separate mode.
func newRequestMode(c *Control) (*requestMode, error) {
	r := &requestMode{SequenceNumber: c.Sequence}
	for _, f := range c.Formats {
		data, err := newDataType(f)
		if err != nil {
			return nil, err
		}
		var e modeElement
		if d := data.Data; d != nil {
			e.Type.DataMode = &dataMode{BitRate: d.MaxBitRate}
			e.Type.DataMode.Application.T38Fax = d.Application.T38Fax
		} else {
			e.Type.AudioMode = newAudioMode(data.AudioData)
		}
		r.RequestedModes = append(r.RequestedModes, []modeElement{e})
	}
	return r, nil
}

func newAudioMode(a *audioCapability) *audioMode {
	null := func(frames *uint16) *per.Null {
		if frames == nil {
			return nil
		}
		return &per.Null{}
	}
	m := &audioMode{
		G711Ulaw64k: null(a.G711Ulaw64k), G711Alaw64k: null(a.G711Alaw64k), G72264k: null(a.G72264k),
		G729: null(a.G729), G729AnnexA: null(a.G729AnnexA),
		G729wAnnexB: a.G729wAnnexB, G729AnnexAwAnnexB: a.G729AnnexAwAnnexB, GSMFullRate: a.GSMFullRate,
	}
	if a.G7231 != nil {
		if m.G7231 = (&g723Mode{Choice: g723HighRate}); a.G7231.SilenceSuppression {
			m.G7231.Choice = g723SuppressedHighRate
		}
	}
	return m
}
