package pace

import "time"

const (
	minUploadPause, maxUploadPause = 6 * time.Millisecond, 40 * time.Millisecond
	// A commit that is slower than the average lengthens the next pause by delayFactor times the difference.
	delayFactor = 2
	// averagedCommits is about how many recent commits determine the average.
	averagedCommits = 16
)

// Upload spaces the chunks of a large change, such as a rate deck, so that calls can use the Raft log between them. With
// a fixed rate of chunks instead, a busy cluster would always have one in flight, and every call would wait for it.
//
// The zero value is ready to use. An Upload is not safe for concurrent use.
type Upload struct {
	average time.Duration // moving average of the commit times
}

// Pause returns how long to wait after a chunk whose commit took the given time: 6 to 40 ms. An unusually slow commit
// means that calls have queued up too, for example during a garbage collection, so the pause is longer. Commits that
// are always slow, as between distant sites, do not lengthen it.
func (u *Upload) Pause(commit time.Duration) time.Duration {
	if u.average == 0 {
		u.average = commit
	}
	// Limit the delay, so that one commit during a leader election barely changes the average.
	delay := min(commit-u.average, maxUploadPause)
	u.average += delay / averagedCommits
	return min(minUploadPause+delayFactor*max(delay, 0), maxUploadPause)
}
