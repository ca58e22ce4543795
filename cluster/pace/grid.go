package pace

import "time"

// grid is the interval to which periodic tasks are aligned. They run at multiples of this interval on the wall clock.
// All nodes therefore wake up together, and a node needs no extra wake-up to receive the pings of the other nodes.
const grid = 100 * time.Millisecond

// Until rounds a wait down so that it ends on a multiple of 100 ms of the wall clock. Periodic tasks that use Until
// therefore wake up together. The result is up to 100 ms shorter than d, and at most 1 ms longer. A wait below 100 ms
// is not changed.
//
// A task keeps its exact period if it takes less than 100 ms and waits for a multiple of 100 ms. A jump of the wall
// clock only shifts the wake-up times.
func Until(d time.Duration) time.Duration {
	if d < grid {
		return d
	}
	const early = time.Millisecond // a timer may fire just before its instant, because it uses another clock
	return d + early - time.Duration(time.Now().Add(d+early).UnixNano())%grid
}

// After returns a channel that receives the time after about d. The wait is up to 100 ms shorter than d, so that
// periodic tasks wake up together (see [Until]).
func After(d time.Duration) <-chan time.Time { return time.After(Until(d)) }
