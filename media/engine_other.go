//go:build !linux || !(amd64 || arm64)

package media

import (
	"errors"
	"time"
)

// newFastEngine always fails, because only 64-bit Linux has a faster engine.
func newFastEngine(func() time.Duration) (engine, error) {
	return nil, errors.New("no epoll on this system")
}
