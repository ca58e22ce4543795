// Package core has a gate that is too old and a gate that is too new. It does nothing else, and is never built. Only
// the test of the rules reads it.
package core

const (
	Level    = 3
	MinLevel = 2
)

type Gate uint16

const (
	LevelOld     Gate = 2
	LevelCurrent Gate = 3
	LevelFuture  Gate = 4
)
