package load

import "fmt"

// Numbers is a range of called numbers. Its value is their prefix, which a serial number of seven digits follows.
type Numbers string

const serialDigits = 7

// Nth returns the number for the nth call.
func (prefix Numbers) Nth(n int) string {
	return fmt.Sprintf("%s%0*d", prefix, serialDigits, n%10_000_000)
}

// Dialled returns the number that the caller has dialled, given the number that the carrier has received. A dial plan
// may have changed the prefix.
func (prefix Numbers) Dialled(received string) string {
	return string(prefix) + received[max(len(received)-serialDigits, 0):]
}
