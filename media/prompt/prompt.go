// Package prompt turns phrases into sounds. It holds the built-in English prompts, and prefers the sounds that an
// operator has uploaded for a language. It reads no clock and keeps no state, so every node says a phrase the same way.
//
// A phrase is a list of items separated by commas. It may start with a language and a slash, as in
// "de/balance,amount:12.50:EUR". The items are:
//
//	NAME             a built-in prompt (see english.txt) or an uploaded sound, such as no-balance
//	number:N         a whole number, such as number:185
//	digits:KEYS      the keys 0-9, *, # and + one by one, such as digits:0049
//	amount:X:CODE    money in an ISO 4217 currency, rounded towards zero to two decimals, such as amount:12.50:USD
//	duration:SECONDS hours, minutes and seconds, such as duration:185
//	pause:MS         silence of up to 10,000 milliseconds, such as pause:500
//
// In the language "de", the name "goodbye" stands for the first of these that exists: the uploaded sound "de.goodbye",
// the uploaded sound "goodbye", the uploaded sound "en.goodbye", and the built-in prompt.
package prompt

import (
	"cmp"
	_ "embed"
	"fmt"
	"strconv"
	"strings"
	"time"

	"tandem/media"
	"tandem/media/codec"
)

//go:generate go run ./generate

const (
	// English is the language of the built-in prompts.
	English = "en"
	// HoldMusic is the name of the built-in music, which can be played in a loop.
	HoldMusic = "hold-music"
	// MaxPhrase is the maximum length of a phrase in bytes.
	MaxPhrase = 256
	// Longest is the maximum length of the sound of a phrase.
	Longest = 5 * time.Minute

	longestPause = 10 * time.Second
	sampleTime   = time.Second / codec.NarrowRate
)

var (
	// texts has one line for each built-in prompt: its name, a tab and its English text.
	//go:embed english.txt
	texts string
	// recordings has one entry for each built-in prompt: a line with its name and size, followed by its A-law samples.
	//go:embed english.alaw
	recordings string
)

// Prompt describes a built-in prompt.
type Prompt struct {
	Name string
	Text string // in English; a text in parentheses describes a sound without words
}

// Spoken reports whether the prompt is speech rather than a tone or other sound. Only speech needs to be translated.
func (p Prompt) Spoken() bool { return !strings.HasPrefix(p.Text, "(") }

// All returns the built-in prompts, starting with the sentences.
func All() []Prompt {
	var all []Prompt
	for line := range strings.Lines(texts) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), "\t")
		all = append(all, Prompt{name, text})
	}
	return all
}

// builtIn returns the recording of a built-in prompt, or "" if there is none.
func builtIn(name string) media.Sound {
	for rest := recordings; rest != ""; {
		head, tail, _ := strings.Cut(rest, "\n")
		found, digits, _ := strings.Cut(head, " ")
		size, _ := strconv.Atoi(digits)
		if found == name {
			return media.Sound(tail[:size])
		}
		rest = tail[size:]
	}
	return ""
}

// Uploads is a function that returns the uploaded sound with the given ID, or "" if there is none. A nil Uploads
// behaves as if no sounds had been uploaded.
type Uploads func(id string) media.Sound

// In marks a phrase to be spoken in the given language. An empty language leaves the phrase unchanged.
func In(language, phrase string) string {
	if language == "" || phrase == "" {
		return phrase
	}
	return language + "/" + phrase
}

// Say returns the audio for a phrase, which lists the sounds to play. The language argument is used unless the phrase
// specifies a language. The default is English. Say fails if the phrase is malformed, names an unknown sound, or
// exceeds [MaxPhrase] or [Longest].
func Say(phrase, language string, uploads Uploads) (media.Sound, error) {
	v := voice{language: cmp.Or(language, English), uploads: uploads}
	words, err := v.words(phrase)
	if err != nil {
		return "", err
	}
	parts, length := make([]string, len(words)), time.Duration(0)
	for i, word := range words {
		sound := v.sound(word)
		if sound == "" {
			return "", fmt.Errorf("sound %q not found", word)
		}
		if parts[i], length = string(sound), length+sound.Length(); length > Longest {
			return "", fmt.Errorf("the phrase would play for more than %s", Longest)
		}
	}
	return media.Sound(strings.Join(parts, "")), nil
}

// voice converts phrases to the prompt sounds of one language.
type voice struct {
	language string
	uploads  Uploads
}

// words splits a phrase into the names of its sounds. If the phrase names a language, the voice switches to that
// language. A pause is returned as "pause:MS".
func (v *voice) words(phrase string) ([]string, error) {
	if len(phrase) > MaxPhrase {
		return nil, fmt.Errorf("the phrase has %d bytes, but the limit is %d", len(phrase), MaxPhrase)
	}
	for strings.Contains(phrase, "/") { // the language that is closest to the items wins
		v.language, phrase, _ = strings.Cut(phrase, "/")
	}
	var words []string
	for item := range strings.SplitSeq(phrase, ",") {
		more := v.item(item)
		if len(more) == 0 {
			return nil, fmt.Errorf("invalid item %q in the phrase: write a name, or an item like number:185, digits:0049, "+
				"amount:12.50:USD, duration:185 or pause:500", item)
		}
		words = append(words, more...)
	}
	return words, nil
}

// item converts one item of a phrase, such as "digits:123", to the words to speak. It returns nil if the item is
// malformed.
func (v *voice) item(item string) []string {
	kind, value, hasValue := strings.Cut(item, ":")
	n, err := strconv.ParseInt(value, 10, 64)
	switch {
	case !hasValue && item != "":
		return []string{item}
	case kind == "digits":
		return keys(value)
	case kind == "amount":
		return v.amount(value)
	case err != nil:
	case kind == "number" && n < 0:
		return append([]string{"minus"}, v.number(-uint64(n))...)
	case kind == "number":
		return v.number(uint64(n))
	case kind == "duration" && n >= 0:
		return v.duration(uint64(n))
	case kind == "pause" && n > 0 && n <= longestPause.Milliseconds():
		return []string{item}
	}
	return nil
}

// sound returns the sound of one word, or "" if there is none.
func (v *voice) sound(word string) media.Sound {
	if digits, ok := strings.CutPrefix(word, "pause:"); ok {
		millis, _ := strconv.Atoi(digits) // item has checked the number
		return media.Sound(strings.Repeat(string([]byte{codec.ALaw(0)}), millis*int(time.Millisecond/sampleTime)))
	}
	for _, id := range []string{v.language + "." + word, word, English + "." + word} {
		if sound := v.upload(id); sound != "" {
			return sound
		}
	}
	return builtIn(word)
}

func (v *voice) upload(id string) media.Sound {
	if v.uploads == nil {
		return ""
	}
	return v.uploads(id)
}

// has reports whether the operator has uploaded a recording of the given word in the language of v.
func (v *voice) has(word string) bool { return v.upload(v.language+"."+word) != "" }
