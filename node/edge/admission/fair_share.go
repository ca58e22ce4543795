package admission

import "time"

// fairShare makes the senders that cause an overload bear its rejections. It reserves half of the node's capacity for
// light senders. A sender is light if it has recently had less than half as many calls admitted as the busiest sender.
// Other senders get the part of the reserve that stays unused. The zero value is ready to use.
type fairShare struct {
	admitted map[Sender]int // halved every second, so the map holds only the senders of the last few seconds
	busiest  int            // the highest value in admitted
	served   int            // calls per second; caps busiest, which a flood of withdrawn calls inflates
	age      time.Duration  // time since the counts were halved
	reserve  float64        // calls that light senders may still place
}

// count records an admitted call.
func (f *fairShare) count(from Sender) {
	if f.admitted == nil {
		f.admitted = map[Sender]int{}
	}
	f.admitted[from]++
	f.busiest = max(f.busiest, f.admitted[from])
}

// take reports whether the sender may place a call from the reserve, and deducts the call.
func (f *fairShare) take(from Sender) bool {
	if f.reserve < 1 || 2*f.admitted[from] >= min(f.busiest, f.served) {
		return false
	}
	f.reserve--
	return true
}

// advance lets time pass, during which the node has served the given number of calls per second.
func (f *fairShare) advance(elapsed time.Duration, rate float64) {
	f.reserve = min(f.reserve+rate/2*elapsed.Seconds(), max(minWindow, rate/2*queueTarget.Seconds()))
	f.served = int(rate)
	f.age += elapsed
	seconds := int(f.age / time.Second)
	if seconds == 0 {
		return
	}
	f.age %= time.Second
	f.busiest >>= seconds
	for from := range f.admitted {
		if f.admitted[from] >>= seconds; f.admitted[from] == 0 {
			delete(f.admitted, from)
		}
	}
}
