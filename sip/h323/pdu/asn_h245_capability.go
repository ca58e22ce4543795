package pdu

import "tandem/sip/h323/internal/per"

// This file holds the capabilities of H.245 Annex A. Video and other unused capabilities must be declared too, because
// their encoding has no length prefix that would let the decoder skip them.

type capabilitySet struct {
	SequenceNumber        uint8
	ProtocolIdentifier    per.OID
	MultiplexCapability   *multiplexCapability
	CapabilityTable       []capabilityEntry      `per:"1..256,optional"`
	CapabilityDescriptors []capabilityDescriptor `per:"1..256,optional"`
	_                     per.Ellipsis
}

type capabilityEntry struct {
	CapabilityTableEntryNumber uint16 `per:"1..65535"`
	Capability                 *capability
}

type capabilityDescriptor struct {
	CapabilityDescriptorNumber uint8
	SimultaneousCapabilities   [][]uint16 `per:"1..256,1..256,1..65535,optional"`
}

type capability struct {
	per.Choice
	NonStandard                                 *controlNonStandard
	ReceiveVideoCapability                      *videoCapability
	TransmitVideoCapability                     *videoCapability
	ReceiveAndTransmitVideoCapability           *videoCapability
	ReceiveAudioCapability                      *audioCapability
	TransmitAudioCapability                     *audioCapability
	ReceiveAndTransmitAudioCapability           *audioCapability
	ReceiveDataApplicationCapability            *dataCapability
	TransmitDataApplicationCapability           *dataCapability
	ReceiveAndTransmitDataApplicationCapability *dataCapability
	H233EncryptionTransmitCapability            *bool
	H233EncryptionReceiveCapability             *struct {
		H233IVResponseTime uint8
		_                  per.Ellipsis
	}
	_                                       per.Ellipsis
	_                                       [3]per.Skipped
	ReceiveUserInputCapability              *inputCapability
	_                                       per.Skipped
	ReceiveAndTransmitUserInputCapability   *inputCapability
	_                                       [4]per.Skipped
	ReceiveRTPAudioTelephonyEventCapability *eventCapability
}

type inputCapability struct {
	per.Choice
	_           per.Rest
	BasicString *per.Null
	_           [2]per.Null
	DTMF        *per.Null
	_           per.Null
	_           per.Ellipsis
}

type eventCapability struct {
	DynamicRTPPayloadType uint8 `per:"96..127"`
	AudioTelephoneEvent   []byte
	_                     per.Ellipsis
}

type audioCapability struct {
	per.Choice
	NonStandard               *controlNonStandard
	G711Alaw64k, G711Alaw56k  *uint16 `per:"1..256"`
	G711Ulaw64k, G711Ulaw56k  *uint16 `per:"1..256"`
	G72264k, G72256k, G72248k *uint16 `per:"1..256"`
	G7231                     *g723Capability
	G728, G729, G729AnnexA    *uint16 `per:"1..256"`
	IS11172AudioCapability    *struct {
		Unread  [8]bool
		BitRate uint16 `per:"1..448"`
		_       per.Ellipsis
	}
	IS13818AudioCapability *struct {
		Unread  [20]bool
		BitRate uint16 `per:"1..1130"`
		_       per.Ellipsis
	}
	_                              per.Ellipsis
	G729wAnnexB, G729AnnexAwAnnexB *uint16 `per:"1..256"`
	_                              per.Skipped
	GSMFullRate                    *gsmCapability
}

type g723Capability struct {
	MaxAlSDUAudioFrames uint16 `per:"1..256"`
	SilenceSuppression  bool
}

type gsmCapability struct {
	AudioUnitSize           uint16 `per:"1..256"`
	ComfortNoise, Scrambled bool
	_                       per.Ellipsis
}

type dataCapability struct {
	Application struct {
		per.Choice
		NonStandard           *controlNonStandard
		T120, DSMCC, UserData *dataProtocol
		T84                   *struct {
			T84Protocol dataProtocol
			T84Profile  struct {
				per.Choice
				_             per.Null
				T84Restricted *struct {
					Unread [19]bool
					_      per.Ellipsis
				}
			}
		}
		T434, H224           *dataProtocol
		NLPID                *nlpid
		_                    per.Null
		H222DataPartitioning *dataProtocol
		_                    per.Ellipsis
		_                    [2]per.Skipped
		T38Fax               *faxCapability
	}
	MaxBitRate uint32
	_          per.Ellipsis
}

type nlpid struct {
	NLPIDProtocol dataProtocol
	NLPIDData     []byte
}

type dataProtocol struct {
	per.Choice
	NonStandard *controlNonStandard
	_           [6]per.Null
	_           per.Ellipsis
	_           [6]per.Skipped
	UDP         *per.Null
}

type faxCapability struct {
	T38FaxProtocol dataProtocol
	T38FaxProfile  struct {
		FillBitRemoval, TranscodingJBIG, TranscodingMMR bool
		_                                               per.Ellipsis
		Version                                         uint8
		T38FaxRateManagement                            struct {
			per.Choice
			LocalTCF, TransferredTCF *per.Null
			_                        per.Ellipsis
		}
		T38FaxUDPOptions *faxOptions
	}
}

type faxOptions struct {
	T38FaxMaxBuffer, T38FaxMaxDatagram *int64
	T38FaxUDPEC                        struct {
		per.Choice
		T38UDPFEC, T38UDPRedundancy *per.Null
		_                           per.Ellipsis
	}
}

type videoCapability struct {
	per.Choice
	NonStandard         *controlNonStandard
	H261VideoCapability *struct {
		QCIFMPI, CIFMPI                   *uint8 `per:"1..4"`
		TemporalSpatialTradeOffCapability bool
		MaxBitRate                        uint16 `per:"1..19200"`
		StillImageTransmission            bool
		_                                 per.Ellipsis
	}
	H262VideoCapability *struct {
		Unread                        [11]bool
		VideoBitRate                  *uint32 `per:"0..1073741823"`
		VBVBufferSize                 *uint32 `per:"0..262143"`
		SamplesPerLine, LinesPerFrame *uint16 `per:"0..16383"`
		FramesPerSecond               *uint8  `per:"0..15"`
		LuminanceSampleRate           *uint32
		_                             per.Ellipsis
	}
	H263VideoCapability *struct {
		SQCIFMPI, QCIFMPI, CIFMPI, CIF4MPI, CIF16MPI *uint8 `per:"1..32"`
		MaxBitRate                                   uint32 `per:"1..192400"`
		Unread                                       [5]bool
		HRDB                                         *uint32 `per:"0..524287"`
		BPPMaxKb                                     *uint16
		_                                            per.Ellipsis
	}
	IS11172VideoCapability *mpegVideo
	_                      per.Ellipsis
}

// mpegVideo is IS11172VideoCapability or IS11172VideoMode.
type mpegVideo struct {
	ConstrainedBitstream          bool
	VideoBitRate                  *uint32 `per:"0..1073741823"`
	VBVBufferSize                 *uint32 `per:"0..262143"`
	SamplesPerLine, LinesPerFrame *uint16 `per:"0..16383"`
	PictureRate                   *uint8  `per:"0..15"`
	LuminanceSampleRate           *uint32
	_                             per.Ellipsis
}

type multiplexCapability struct {
	per.Choice
	NonStandard    *controlNonStandard
	H222Capability *struct {
		NumberOfVCs  uint16 `per:"1..256"`
		VCCapability []circuitCapability
		_            per.Ellipsis
	}
	H223Capability  *h223Capability
	V76Capability   *v76Capability
	_               per.Ellipsis
	H2250Capability *h2250Capability
}

type h2250Capability struct {
	MaximumAudioDelayJitter                uint16 `per:"0..1023"`
	ReceiveMultipointCapability            multipointCapability
	TransmitMultipointCapability           multipointCapability
	ReceiveAndTransmitMultipointCapability multipointCapability
	MCCapability                           struct {
		Unread [2]bool
		_      per.Ellipsis
	}
	RTCPVideoControlCapability   bool
	MediaPacketizationCapability struct {
		H261aVideoPacketization bool
		_                       per.Ellipsis
	}
	_                                 per.Ellipsis
	_                                 [2]per.Skipped
	LogicalChannelSwitchingCapability bool
	T120DynamicPortCapability         bool
}

type multipointCapability struct {
	Unread                      [2]bool
	MediaDistributionCapability []distributionCapability
	_                           per.Ellipsis
}

type distributionCapability struct {
	Unread                           [6]bool
	CentralizedData, DistributedData []dataCapability `per:"optional"`
	_                                per.Ellipsis
}

type circuitCapability struct {
	AAL1 *struct {
		Unread [9]bool
		_      per.Ellipsis
	}
	AAL5 *struct {
		Unread [2]uint16
		_      per.Ellipsis
	}
	Unread            [2]bool
	AvailableBitRates struct {
		Type struct {
			per.Choice
			SingleBitRate   *uint16 `per:"1..65535"`
			RangeOfBitRates *struct {
				Unread [2]uint16 `per:"1..65535"`
			}
		}
		_ per.Ellipsis
	}
	_ per.Ellipsis
}

type h223Capability struct {
	Unread                               [10]bool
	MaximumAl2SDUSize, MaximumAl3SDUSize uint16
	MaximumDelayJitter                   uint16 `per:"0..1023"`
	H223MultiplexTableCapability         struct {
		per.Choice
		_        per.Null
		Enhanced *struct {
			MaximumNestingDepth                               uint8 `per:"1..15"`
			MaximumElementListSize, MaximumSubElementListSize uint8 `per:"2..255"`
			_                                                 per.Ellipsis
		}
	}
	_ per.Ellipsis
}

type v76Capability struct {
	Unread                                                 [9]bool
	NumOfDLCS                                              uint16 `per:"2..8191"`
	TwoOctetAddressFieldCapability, LoopBackTestCapability bool
	N401Capability                                         uint16 `per:"1..4095"`
	MaxWindowSizeCapability                                uint8  `per:"1..127"`
	V75Capability                                          struct {
		AudioHeader bool
		_           per.Ellipsis
	}
	_ per.Ellipsis
}
