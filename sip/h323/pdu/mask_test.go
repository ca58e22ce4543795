package pdu

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// The messages of real devices read the same after masking, apart from their digits.
func TestMaskKeepsCapturesReadable(t *testing.T) {
	for _, p := range captured(t) {
		var got, want string
		switch p.kind {
		case "q931":
			got, want = fmt.Sprint(Decode(Mask(p.data))), fmt.Sprint(Decode(p.data))
		case "h245":
			masked, err := DecodeControl(MaskControl(p.data))
			plain, _ := DecodeControl(p.data)
			got, want = fmt.Sprint(&masked, err), fmt.Sprint(&plain, nil)
		}
		if got != want && (len(got) != len(want) || !strings.Contains(got, "*")) {
			t.Errorf("%s: got\n%s\nwant\n%s", p.origin, got, want)
		}
	}
}

func TestMaskRemovesTokens(t *testing.T) {
	secret := []byte("secret")
	setup := (&Message{Type: Setup}).setupBody(commonFields{})
	setup.Tokens = secret
	data, err := userInformationCodec.Encode(&userInformation{H323UUPDU: uuPDU{
		H323MessageBody: messageBody{Setup: setup}, H245Control: [][]byte{append([]byte{0x40}, secret...)},
	}})
	payload := append([]byte{protocolQ931, 2, 0, 1, byte(Setup), elementUserUser, 0, byte(len(data) + 1), protocolUserASN1}, data...)
	if err != nil || bytes.Count(payload, secret) != 2 {
		t.Fatalf("%q, %v", payload, err)
	}
	if _, err := Decode(Mask(payload)); err != nil || bytes.Contains(Mask(payload), secret) {
		t.Errorf("%q, %v", Mask(payload), err)
	}
}

func FuzzMask(f *testing.F) {
	for _, p := range append(captured(f), samples(f)...) {
		f.Add(p.data)
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		c, _ := DecodeControl(MaskControl(payload))
		digits := c.Digits
		if m, err := Decode(Mask(payload)); err == nil {
			digits += m.Keypad
			for _, c := range m.Control {
				digits += c.Digits
			}
		}
		if strings.Trim(digits, "*") != "" {
			t.Errorf("the digits %q remain", digits)
		}
	})
}
