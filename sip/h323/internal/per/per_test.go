package per

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"strings"
	"testing"
)

// check compares the encoding of v with the expected bytes, and decodes them again.
func check[T any](t *testing.T, v T, want string) {
	t.Helper()
	c := Compile[T]()
	data, err := c.Encode(&v)
	if got := hex.EncodeToString(data); err != nil || got != want {
		t.Fatalf("%+v is encoded as %s (%v), want %s", v, got, err, want)
	}
	if got, err := c.Decode(data); err != nil || !reflect.DeepEqual(*got, v) {
		t.Fatalf("%s is decoded as %+v (%v), want %+v", want, got, err, v)
	}
}

// after holds a value that starts at the second bit, which shows whether the value is aligned.
type after[T any] struct {
	First bool
	Value T
}

type pick struct {
	Choice
	_      [2]Null
	Number *uint8
	_      Ellipsis
	Text   *string
	Other  *Rest
}

type older struct {
	Number *uint8 `per:"1..4"`
	_      Ellipsis
	Flag   bool
}

type newer struct {
	Number *uint8 `per:"1..4"`
	_      Ellipsis
	Flag   bool
	_      Skipped
	Data   []byte `per:"optional"`
	Kept   Raw
}

type numbers struct {
	Small  uint8  `per:"3..6"`
	Medium uint32 `per:"0..16777215"`
	Digits Digits `per:"1..128"`
	Letter string `per:"1..1"`
}

func TestEncodings(t *testing.T) {
	check(t, Null{}, "00")
	check(t, after[uint8]{true, 5}, "8005")
	check(t, after[uint16]{true, 5}, "800005")
	check(t, after[uint32]{true, 256}, "a00100")
	check(t, after[int64]{true, -129}, "8002ff7f")
	check(t, after[int64]{true, 128}, "80020080")
	check(t, after[[2]byte]{true, [2]byte{0xff, 1}}, "ff8080")
	check(t, after[[3]byte]{true, [3]byte{1, 2, 3}}, "80010203")
	check(t, after[OID]{true, "0.0.8.2250.0.4"}, "80060008914a0004")
	check(t, OID("2.999"), "028837")
	check(t, BMP("网a"), "027f510061")
	check(t, Bits{[]byte{0xa0}, 3}, "03a0")
	check(t, []bool{true, false, true}, "03a0")
	check(t, bytes.Repeat([]byte{7}, 128), "8080"+strings.Repeat("07", 128))
	check(t, numbers{6, 256, "#09", "A"}, "d0010004"+"03c410")
	check(t, pick{Choice: 1}, "20")
	check(t, pick{Choice: 2, Number: new(uint8(9))}, "4009")
	check(t, pick{Choice: 3, Text: new("a")}, "80020161")
	check(t, pick{Choice: 7}, "840100")
	check(t, older{Number: new(uint8(4)), Flag: true}, "f0100180")
	check(t, newer{Data: make([]byte, 128), Kept: Raw{9}}, "81d8"+"0100"+"8082"+"8080"+strings.Repeat("00", 128)+"0109")
}

func TestVersionsUnderstandEachOther(t *testing.T) {
	data, _ := Compile[after[newer]]().Encode(&after[newer]{Value: newer{Flag: true, Data: []byte{1}}})
	if got, err := Compile[after[older]]().Decode(data); err != nil || !got.Value.Flag {
		t.Errorf("the older version decodes %+v, %v", got, err)
	}
	data, _ = Compile[older]().Encode(&older{Flag: true})
	if got, err := Compile[newer]().Decode(data); err != nil || !got.Flag || got.Data != nil {
		t.Errorf("the newer version decodes %+v, %v", got, err)
	}
	// An undeclared type inside an extension ends only that extension.
	got, err := Compile[[]pick]().Decode([]byte{2, 0x81, 1, 0xff, 0x40, 9})
	if err != nil || (*got)[0].Other == nil || *(*got)[1].Number != 9 {
		t.Errorf("got %+v, %v", got, err)
	}
}

func decodeError[T any](text string) error {
	data, _ := hex.DecodeString(text)
	_, err := Compile[T]().Decode(data)
	return err
}

func encodeError[T any](v T) error {
	_, err := Compile[T]().Encode(&v)
	return err
}

func TestLimits(t *testing.T) {
	for i, tt := range []struct{ got, want error }{
		{decodeError[[]byte]("0201"), errTruncated},
		{decodeError[[]byte]("c1"), errTooLong},
		{decodeError[[]Null]("8400"), nil},
		{decodeError[[]Null]("8401"), errTooMany},
		{decodeError[[]newer]("8400"), errMemory},
		{decodeError[pick]("60"), errRange},
		{decodeError[int64]("09"), errRange},
		{decodeError[string]("0180"), errAlphabet},
		{decodeError[Digits]("01d0"), errAlphabet},
		{decodeError[OID]("0180"), errOID},
		{decodeError[OID]("0bffffffffffffffffffff7f"), errOID},
		{encodeError(make([]byte, MaxLength+1)), errTooLong},
		{encodeError(make([]Null, MaxCount+1)), errTooMany},
		{encodeError(numbers{Small: 2}), errRange},
		{encodeError(Digits("+")), errAlphabet},
		{encodeError(OID("1.40")), errOID},
		{encodeError(pick{Choice: 2}), errChoice},
		{encodeError(Bits{Length: 1}), errRange},
	} {
		if !errors.Is(tt.got, tt.want) {
			t.Errorf("case %d: got %v, want %v", i, tt.got, tt.want)
		}
	}
}

// everything has a field of each type.
type everything struct {
	Numbers *numbers
	Picks   []pick `per:"1..16,optional"`
	Lists   [][]uint16
	Newer   newer
	Integer *int64
	Short   *[2]byte
	Bits    *Bits `per:"0..2048"`
	Name    *BMP  `per:"1..128"`
	OID     *OID
	_       Ellipsis
	Later   []older `per:"optional"`
}

// A decoded value that can be encoded must keep its encoding from then on.
func FuzzDecode(f *testing.F) {
	c := Compile[everything]()
	seed, err := c.Encode(&everything{
		Numbers: &numbers{4, 70000, "123", "x"}, Picks: []pick{{}, {Text: new("a")}}, Lists: [][]uint16{{1, 2}},
		Newer: newer{Data: []byte{1}}, Integer: new(int64(-5)), Short: &[2]byte{1, 2}, Bits: &Bits{[]byte{0xc0}, 2},
		Name: new(BMP("n")), OID: new(OID("1.2.840")), Later: []older{{Flag: true}},
	})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		v, err := c.Decode(data)
		if err != nil {
			return
		}
		first, err := c.Encode(v)
		if err != nil {
			return
		}
		if v, err = c.Decode(first); errors.Is(err, errMemory) {
			return // the shorter encoding allows less memory
		} else if err != nil {
			t.Fatal(err)
		}
		if second, err := c.Encode(v); err != nil || !bytes.Equal(first, second) {
			t.Fatalf("%x is encoded again as %x (%v)", first, second, err)
		}
	})
}
