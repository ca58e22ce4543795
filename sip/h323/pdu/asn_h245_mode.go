package pdu

import "tandem/sip/h323/internal/per"

// This file holds the mode requests of H.245 Annex A.

type requestMode struct {
	SequenceNumber uint8
	RequestedModes [][]modeElement `per:"1..256,1..256"`
	_              per.Ellipsis
}

type requestModeAck struct {
	SequenceNumber uint8
	Response       oneOf2
	_              per.Ellipsis
}

type requestModeReject struct {
	SequenceNumber uint8
	Cause          oneOf3
	_              per.Ellipsis
}

type modeElement struct {
	Type struct {
		per.Choice
		NonStandard    *controlNonStandard
		VideoMode      *videoMode
		AudioMode      *audioMode
		DataMode       *dataMode
		EncryptionMode *encryptionMode
		_              per.Ellipsis
	}
	H223ModeParameters *struct {
		AdaptationLayerType struct {
			per.Choice
			NonStandard *controlNonStandard
			_           [4]per.Null
			AL3         *struct {
				ControlFieldOctets uint8  `per:"0..2"`
				SendBufferSize     uint32 `per:"0..16777215"`
			}
			_ per.Ellipsis
		}
		SegmentableFlag bool
		_               per.Ellipsis
	}
	_ per.Ellipsis
}

type audioMode struct {
	per.Choice
	NonStandard               *controlNonStandard
	G711Alaw64k, G711Alaw56k  *per.Null
	G711Ulaw64k, G711Ulaw56k  *per.Null
	G72264k, G72256k, G72248k *per.Null
	G728, G729, G729AnnexA    *per.Null
	G7231                     *g723Mode
	IS11172AudioMode          *struct {
		Unread [3]struct {
			per.Choice
			_ [3]per.Null
		}
		BitRate uint16 `per:"1..448"`
		_       per.Ellipsis
	}
	IS13818AudioMode *struct {
		AudioLayer struct {
			per.Choice
			_ [3]per.Null
		}
		AudioSampling struct {
			per.Choice
			_ [6]per.Null
		}
		MultichannelType struct {
			per.Choice
			_ [10]per.Null
		}
		Unread  [2]bool
		BitRate uint16 `per:"1..1130"`
		_       per.Ellipsis
	}
	_                              per.Ellipsis
	G729wAnnexB, G729AnnexAwAnnexB *uint16 `per:"1..256"`
	_                              per.Skipped
	GSMFullRate                    *gsmCapability
}

type g723Mode struct {
	per.Choice
	_ [4]per.Null
}

// Alternatives of the mode of G.723.1.
const (
	g723HighRate           = 1
	g723SuppressedLowRate  = 2
	g723SuppressedHighRate = 3
)

type dataMode struct {
	Application struct {
		per.Choice
		NonStandard                            *controlNonStandard
		T120, DSMCC, UserData, T84, T434, H224 *dataProtocol
		NLPID                                  *nlpid
		_                                      per.Null
		H222DataPartitioning                   *dataProtocol
		_                                      per.Ellipsis
		_                                      [2]per.Skipped
		T38Fax                                 *faxCapability
	}
	BitRate uint32
	_       per.Ellipsis
}

type videoMode struct {
	per.Choice
	NonStandard   *controlNonStandard
	H261VideoMode *struct {
		Resolution struct {
			per.Choice
			_ [2]per.Null
		}
		BitRate                uint16 `per:"1..19200"`
		StillImageTransmission bool
		_                      per.Ellipsis
	}
	H262VideoMode *struct {
		ProfileAndLevel struct {
			per.Choice
			_ [11]per.Null
			_ per.Ellipsis
		}
		VideoBitRate                  *uint32 `per:"0..1073741823"`
		VBVBufferSize                 *uint32 `per:"0..262143"`
		SamplesPerLine, LinesPerFrame *uint16 `per:"0..16383"`
		FramesPerSecond               *uint8  `per:"0..15"`
		LuminanceSampleRate           *uint32
		_                             per.Ellipsis
	}
	H263VideoMode *struct {
		Resolution struct {
			per.Choice
			_ [5]per.Null
			_ per.Ellipsis
		}
		BitRate uint16 `per:"1..19200"`
		Unread  [4]bool
		_       per.Ellipsis
	}
	IS11172VideoMode *mpegVideo
	_                per.Ellipsis
}
