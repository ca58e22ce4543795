//go:build !linux

package pace

import "runtime"

func yieldCore() { runtime.Gosched() }
