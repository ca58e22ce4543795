package phones

import (
	"net/http"
	"os"
	"time"

	_ "github.com/cenkalti/backoff/v7"
)

func copies(next http.RoundTripper) {
	_, _, _ = &http.Transport{}, http.DefaultClient, &http.Client{Transport: next}
	_ = &http.Client{Timeout: time.Second}
	for pause := time.Second; os.Rename("a.new", "a") != nil; pause = min(2*pause, time.Minute) {
		time.Sleep(pause)
	}
}
