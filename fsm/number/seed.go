package number

import "math/bits"

// Seed returns the seed for one random choice in a call, such as the choice of a caller number at one gateway. The
// arguments are the call's ID and a name for the choice, and the seed is their FNV-1a hash. Every replica and every
// retry therefore makes the same choice, and choices with different names are independent.
func Seed(call []byte, point string) uint64 {
	const (
		offset = 14695981039346656037
		prime  = 1099511628211
	)
	h := uint64(offset)
	for _, c := range call {
		h = (h ^ uint64(c)) * prime
	}
	for i := range len(point) {
		h = (h ^ uint64(point[i])) * prime
	}
	return h
}

// Shuffle puts numbers into a random order that depends only on the seed.
func Shuffle(numbers []string, seed uint64) {
	g := generator(seed)
	for i := len(numbers) - 1; i > 0; i-- {
		j := g.below(uint64(i + 1))
		numbers[i], numbers[j] = numbers[j], numbers[i]
	}
}

// generator is SplitMix64 (Steele, Lea and Flood 2014).
type generator uint64

func (g *generator) next() uint64 {
	*g += 0x9e3779b97f4a7c15
	z := uint64(*g)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// below returns a random number from 0 to n-1. It takes the high half of a 128-bit product. The resulting bias, at most
// n/2^64, is negligible.
func (g *generator) below(n uint64) uint64 {
	hi, _ := bits.Mul64(g.next(), n)
	return hi
}
