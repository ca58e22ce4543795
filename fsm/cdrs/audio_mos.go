package cdrs

import "strings"

// This file holds the E-model of ITU-T G.107, with its default values for all that a relay cannot measure. It computes
// in whole hundredths, so that all processors get the same result.

const (
	lowestMOS     = 100
	defaultRating = 9320 // R without any impairment (section 7.7)
	// phoneDelay is the time in milliseconds that we assume for filling a packet and for the shortest jitter buffer.
	phoneDelay = 40
)

// estimateMOS returns the MOS in hundredths. The caller's codec is empty unless the call is transcoded. The loss is in
// hundredths of a percent and counts as random. The jitter and the network's one-way delay are in milliseconds.
func estimateMOS(codec, callerCodec string, loss, jitter, delay int64) int64 {
	ie, bpl := codecFactors(codec)
	if callerCodec != "" { // the impairments of codecs in series add up
		otherIe, otherBpl := codecFactors(callerCodec)
		ie, bpl = ie+otherIe, min(bpl, otherBpl)
	}
	effective := ie + (9500-ie)*loss/(loss+bpl) // Ie-eff (section 7.5)
	return MOSOfRating(defaultRating - effective - delayImpairment(delay+phoneDelay+2*jitter))
}

// MOSOfRating converts the rating R to a MOS, both in hundredths (annex B).
func MOSOfRating(r int64) int64 {
	r = min(max(r, 0), 10_000)
	return max(lowestMOS+(35e7*r+7*r*(r-6000)*(10_000-r)+5e9)/1e10, lowestMOS)
}

// codecFactors returns a codec's equipment impairment factor Ie and its packet-loss robustness factor Bpl, in hundredths
// (ITU-T G.113 appendix I). A codec without published narrowband values is rated like a similar codec.
func codecFactors(name string) (ie, bpl int64) {
	switch {
	case strings.EqualFold(name, "G729"), strings.EqualFold(name, "iLBC"), strings.EqualFold(name, "GSM"):
		return 1100, 1900
	case strings.EqualFold(name, "G723"):
		return 1500, 1610
	}
	return 0, 2510 // G.711 with packet loss concealment
}

// delayImpairment returns Idd (section 7.4) in hundredths, for a delay from mouth to ear in milliseconds. It interpolates
// between the formula's values at the multiples of 50 ms.
func delayImpairment(delay int64) int64 {
	const step = 50
	values := [...]int64{
		0, 0, 0, 16, 304, 892, 1476, 1981, 2407, 2764, 3064, 3314, 3525, 3701, 3850, 3976, 4083, 4175, 4253, 4320, 4379,
		4430, 4475, 4514, 4549, 4580, 4607, 4632, 4654, 4674, 4692, 4709, 4724, 4737, 4750, 4762, 4772, 4782, 4791, 4800, 4808,
	}
	i := delay / step
	if i >= int64(len(values)-1) {
		return values[len(values)-1]
	}
	return values[i] + (values[i+1]-values[i])*(delay%step)/step
}
