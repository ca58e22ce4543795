package g729

// tracks lists the positions that each of the four pulses of the fixed codebook can take (table 7). The index of a
// position in its track is its code (equation 62).
var tracks = [4][]int{
	{0, 5, 10, 15, 20, 25, 30, 35},
	{1, 6, 11, 16, 21, 26, 31, 36},
	{2, 7, 12, 17, 22, 27, 32, 37},
	{3, 4, 8, 9, 13, 14, 18, 19, 23, 24, 28, 29, 33, 34, 38, 39},
}

// pulses returns the fixed codebook vector for the codewords C and S (clause 4.1.4). It ignores bits beyond their
// widths.
func pulses(positions, signs int) (c vector) {
	for i, track := range tracks {
		c[track[positions>>(3*i)&(len(track)-1)]] = float32(signs>>i&1*2 - 1)
	}
	return c
}

// sharpen adds echoes at the pitch period to x. Their strength follows the adaptive codebook gain of the previous
// subframe (equations 47 to 49).
func (x *vector) sharpen(period int, previousGain float32) {
	beta := min(max(previousGain, 0.2), 0.8)
	for n := period; n < len(x); n++ {
		x[n] += beta * x[n-period]
	}
}

// pulseSearch holds the state of the G.729 fixed-codebook search (clause 3.8.1). The search looks for the pulses that
// maximize C²/E, where C is their correlation with the target signal and E is their energy after filtering. The sign of
// each pulse position is chosen in advance, and is already included in the fields correlation and energy.
type pulseSearch struct {
	correlation vector                  // |d(n)| in equation 58
	energy      [subframeSamples]vector // φ'(i, j) in equation 59
	chosen      [len(tracks)]int        // for each pulse, an index into its track
}

// searchPulses returns the codewords C and S of the pulses that come closest to the target when they pass through a
// filter with the impulse response h.
//
// Clause A.3.8.1 does not say which combinations of positions to try. This search starts with the strongest position of
// each track. It then moves each of the six pairs of pulses in turn to its best positions. In total it tries 576 of the
// 8,192 combinations.
func searchPulses(target, h *vector) (positions, signs int) {
	var s pulseSearch
	sign := s.prepare(target, h)
	for i, track := range tracks {
		for index, n := range track {
			if s.correlation[n] > s.correlation[s.position(i)] {
				s.chosen[i] = index
			}
		}
	}
	for _, p := range [...][4]int{{0, 1, 2, 3}, {2, 3, 0, 1}, {0, 2, 1, 3}, {1, 3, 0, 2}, {1, 2, 0, 3}, {0, 3, 1, 2}} {
		s.move(p[0], p[1], s.position(p[2]), s.position(p[3]))
	}
	for i, index := range s.chosen {
		positions |= index << (3 * i)
		if sign[s.position(i)] > 0 {
			signs |= 1 << i
		}
	}
	return positions, signs
}

func (s *pulseSearch) position(pulse int) int { return tracks[pulse][s.chosen[pulse]] }

// prepare fills the tables and returns the sign of each position (equations 51, 52, 56 and 57).
func (s *pulseSearch) prepare(target, h *vector) (sign vector) {
	for n, d := range correlate(target, h) {
		sign[n] = 1
		if d < 0 {
			sign[n] = -1
		}
		s.correlation[n] = d * sign[n]
	}
	// Each diagonal of the matrix is a running sum that starts at the end of the subframe.
	const last = subframeSamples - 1
	for lag := range subframeSamples {
		var sum float32
		for i, j := last-lag, last; i >= 0; i, j = i-1, j-1 {
			sum += h[last-i] * h[last-j]
			signed := sum * sign[i] * sign[j]
			s.energy[i][j], s.energy[j][i] = signed, signed
		}
	}
	for n := range s.energy {
		s.energy[n][n] /= 2
	}
	return sign
}

// move is one step of the fixed codebook search. It finds the best positions for two of the four pulses, i and j. The
// other two pulses stay fixed at positions m and n.
func (s *pulseSearch) move(i, j, m, n int) {
	d, phi := &s.correlation, &s.energy
	var added vector // the energy that a third pulse adds at each position
	for _, b := range tracks[j] {
		added[b] = phi[b][b] + phi[m][b] + phi[n][b]
	}
	bestSquare, bestEnergy := float32(-1), float32(1)
	for indexA, a := range tracks[i] {
		correlation, row := d[m]+d[n]+d[a], &phi[a]
		energy := phi[m][m] + phi[n][n] + phi[m][n] + row[a] + row[m] + row[n]
		for indexB, b := range tracks[j] {
			c, e := correlation+d[b], energy+added[b]+row[b]
			if c*c*bestEnergy > bestSquare*e {
				bestSquare, bestEnergy = c*c, e
				s.chosen[i], s.chosen[j] = indexA, indexB
			}
		}
	}
}
