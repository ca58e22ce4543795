package retry_test

import (
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"tandem/node/host/retry"
)

func TestOnlyTemporaryFailuresAreRepeated(t *testing.T) {
	busy := errors.New("busy")
	for _, then := range []error{nil, io.EOF, busy} {
		synctest.Test(t, func(t *testing.T) {
			tries, began := 0, time.Now()
			err := retry.Within(5*time.Second).Do(t.Context(), func(err error) bool { return err == busy }, func() error {
				if tries++; tries < 3 {
					return busy
				}
				return then
			})
			if err != then || (tries > 3) != (then == busy) || time.Since(began) > 5*time.Second {
				t.Errorf("got %v after %d attempts and %v, want %v", err, tries, time.Since(began), then)
			}
		})
	}
}

func TestPausesDouble(t *testing.T) {
	p := retry.Doubling(time.Second, 5*time.Second)
	got := []time.Duration{p.Next(), p.Next(), p.Next(), p.Next(), p.Next()}
	if p.Reset(); fmt.Sprint(got, p.Next()) != "[1s 2s 4s 5s 5s] 1s" {
		t.Errorf("got %v", got)
	}
}
