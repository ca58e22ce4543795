package g722

// The constants and tables of clause 6.2.
const (
	lowShift, highShift               = 8, 10 // these give the smallest scale factors, 32 and 8
	lowLargestScale, highLargestScale = 18432, 22528
	highThreshold                     = 564
)

// level is one quantizer level of G.722. It holds the values that the encoder and the decoder use to update their state
// for one ADPCM code.
type level struct {
	output      int // the quantized prediction error, in units of 2^-15 of the scale factor
	scaleChange int // added to the logarithm of the scale factor
}

// lowLevels is indexed by the four most significant bits of the lower band's code.
var lowLevels = [16]level{
	{0, -60}, {-20456, 3042}, {-12896, 1198}, {-8968, 538}, {-6288, 334}, {-4240, 172}, {-2584, 58}, {-1200, -30},
	{20456, 3042}, {12896, 1198}, {8968, 538}, {6288, 334}, {4240, 172}, {2584, 58}, {1200, -30}, {0, -60},
}

// highLevels holds the quantizer levels of G.722's higher sub-band, indexed by the 2-bit code.
var highLevels = [4]level{{-7408, 798}, {-1616, -214}, {7408, 798}, {1616, -214}}

// lowThresholds are the decision levels of the lower band, in units of 2^-12 of the scale factor.
var lowThresholds = [29]int{
	35, 72, 110, 150, 190, 233, 276, 323, 370, 422, 473, 530, 587, 650, 714,
	786, 858, 940, 1023, 1121, 1219, 1339, 1458, 1612, 1765, 1980, 2195, 2557, 2919,
}

// lowOutputs maps each 6-bit code of the G.722 lower band to its output level. The scale is the same as for the field
// level.output.
var lowOutputs = [64]int{
	-136, -136, -136, -136, -24808, -21904, -19008, -16704, -14984, -13512, -12280, -11192, -10232, -9360, -8576, -7856,
	-7192, -6576, -6000, -5456, -4944, -4464, -4008, -3576, -3168, -2776, -2400, -2032, -1688, -1360, -1040, -728,
	24808, 21904, 19008, 16704, 14984, 13512, 12280, 11192, 10232, 9360, 8576, 7856, 7192, 6576, 6000, 5456,
	4944, 4464, 4008, 3576, 3168, 2776, 2400, 2032, 1688, 1360, 1040, 728, 432, 136, -432, -136,
}

// powers holds 2048 × 2^(i/32).
var powers = [32]int{
	2048, 2093, 2139, 2186, 2233, 2282, 2332, 2383, 2435, 2489, 2543, 2599, 2656, 2714, 2774, 2834,
	2896, 2960, 3025, 3091, 3158, 3228, 3298, 3371, 3444, 3520, 3597, 3676, 3756, 3838, 3922, 4008,
}
