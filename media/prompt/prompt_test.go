package prompt

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/media"
)

// uploaded returns sounds whose audio is their own ID in brackets.
func uploaded(ids ...string) Uploads {
	return func(id string) media.Sound {
		if slices.Contains(ids, id) {
			return media.Sound("[" + id + "]")
		}
		return ""
	}
}

func TestWords(t *testing.T) {
	uploads := uploaded("de.21", "es.500", "zh.ten-thousand", "zh.hundred-million", "zh.skipped-zero", "NGN", "de.USD")
	for phrase, want := range map[string]string{
		"balance,amount:12.50:USD": "balance 12 dollars and 50 cents",
		"amount:1.019999:GBP":      "1 pound and 1 penny",
		"amount:0.5:EUR":           "50 cents",
		"amount:-0.001:EUR":        "0 euros",
		"amount:-3:USD":            "minus 3 dollars",
		"amount:7.50:CNY":          "7 point 5 yuan",
		"amount:7.05:NGN":          "7 point 0 5 NGN",
		"amount:7:BRL":             "7",
		"de/amount:7.25:USD":       "7 point 2 5 USD",
		"time-left,duration:185":   "time-left 3 minutes 5 seconds",
		"duration:3660":            "1 hour 1 minute",
		"duration:0":               "0 seconds",
		"digits:+40*#,pause:20":    "plus 4 0 star hash pause:20",
		"number:-2000321":          "minus 2 million 3 hundred 20 1",
		"de/number:21121":          "21 thousand 1 hundred 21",
		"de/es/number:521":         "500 20 1",
		"zh/number:120105":         "12 ten-thousand skipped-zero 1 hundred skipped-zero 5",
	} {
		v := voice{language: English, uploads: uploads}
		if words, err := v.words(phrase); err != nil || strings.Join(words, " ") != want {
			t.Errorf("%s: %q, %v; want %q", phrase, words, err, want)
		}
		if _, err := Say(phrase, "", uploads); err != nil {
			t.Errorf("%s: %v", phrase, err)
		}
	}
}

func TestUploadsComeFirst(t *testing.T) {
	uploads := uploaded("de.welcome", "welcome", "en.welcome", "jingle", "en.goodbye")
	got, err := Say("welcome,jingle,goodbye,beep", "de", uploads)
	if want := "[de.welcome][jingle][en.goodbye]" + builtIn("beep"); err != nil || got != want {
		t.Errorf("got %.40q, %v", got, err)
	}
}

func TestInvalidPhrases(t *testing.T) {
	for _, phrase := range []string{
		"", "beep,", "nothing", "number:x", "digits:", "digits:1a", "amount:1", "amount:1.x:USD", "duration:-1", "pause:0",
		"pause:10001", "colour:1", strings.Repeat("1,", MaxPhrase/2) + "1", strings.Repeat("hold-music,", 20) + "beep",
	} {
		if _, err := Say(phrase, "", nil); err == nil {
			t.Errorf("%q is accepted", phrase)
		}
	}
}

func TestEveryPromptIsRecorded(t *testing.T) {
	for _, p := range All() {
		if length := builtIn(p.Name).Length(); length < 200*time.Millisecond || length > 20*time.Second {
			t.Errorf("%s lasts %s; run go generate", p.Name, length)
		}
	}
	if len(recordings) > 1500_000 {
		t.Errorf("the recordings take %d bytes", len(recordings))
	}
}

func FuzzSay(f *testing.F) {
	f.Add("de/balance,amount:-12.50:USD,number:-9223372036854775808,duration:185,digits:1#,pause:+5")
	f.Fuzz(func(t *testing.T, phrase string) {
		if sound, err := Say(phrase, "", nil); (err == nil) != (sound != "") || sound.Length() > Longest {
			t.Errorf("%s of sound, and the error %v", sound.Length(), err)
		}
	})
}
