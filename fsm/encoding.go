package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"time"

	"tandem/cluster/wire"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/fsm/ledger"
)

// Versions of the wire formats. Any change to a format needs a new version, gated by a feature level, and the previous
// version must remain readable.
const (
	commandVersion  = 1
	cdrVersion      = 1
	transferVersion = 1
)

// frameKind identifies the content of a frame written by this package.
type frameKind uint8

const (
	frameCDR frameKind = 3 + iota // package wire uses kind 1 for log entries
	frameTransfer
)

const maxKey = 192 // maximum length of an idempotency key, whose form is "token/key"

// ErrKind reports a well-formed command of a kind that this binary does not know.
var ErrKind = errors.New("unknown kind of command")

// AppendBody appends the encoding of a command's body and idempotency key to dst, in the order version, kind, key,
// fields. The node that proposes the command adds the origin, age and deadline later. If a value is too long, the error
// names the command type and the value that exceeds its limit.
func AppendBody(dst []byte, key string, b core.Body) ([]byte, error) {
	return new(Coder).AppendBody(dst, key, b)
}

// Coder has methods like the functions of the same names, which use the Coder's memory instead of allocating their own.
// The zero value is ready for use by one goroutine at a time.
type Coder struct {
	codec  wire.Codec
	result Result
}

// AppendBody is like the function [AppendBody].
func (k *Coder) AppendBody(dst []byte, key string, b core.Body) ([]byte, error) {
	if b == nil {
		return dst, fmt.Errorf("cannot encode a command that has no body: %w", ErrKind)
	}
	c := &k.codec
	*c = *wire.Encoder(append(dst, commandVersion, uint8(b.Kind())))
	c.String(&key, maxKey)
	b.Fields(c)
	if err := c.Err(); err != nil {
		return dst, fmt.Errorf("encode %s: %w", b.Kind(), err)
	}
	return c.Buffer(), nil
}

// DecodeBody decodes the output of [AppendBody]. The result does not share memory with b.
func DecodeBody(b []byte) (key string, body core.Body, err error) {
	return DecodeBodyWith(wire.Decoder(nil), b)
}

// DecodeBodyWith is like [DecodeBody], but reuses a decoder, such as a [wire.LastingDecoder].
func DecodeBodyWith(c *wire.Codec, b []byte) (key string, body core.Body, err error) {
	return decodeBody(c, b, newBody)
}

// decodeBody decodes a command into the result of blank, which is nil for an unknown kind.
func decodeBody(c *wire.Codec, b []byte, blank func(core.Kind) core.Body) (key string, body core.Body, err error) {
	if len(b) < 2 {
		return "", nil, fmt.Errorf("decode command: %d bytes: %w", len(b), wire.ErrTruncated)
	}
	version, kind := b[0], core.Kind(b[1])
	if version == 0 || version > commandVersion {
		return "", nil, fmt.Errorf("decode command: unknown version %d, expected 1 to %d: %w", version, commandVersion, wire.ErrVersion)
	}
	content := blank(kind)
	if content == nil {
		return "", nil, fmt.Errorf("decode command: unknown kind %d, expected 1 to %d: %w", kind, core.LastKind, ErrKind)
	}
	c.Reset(b[2:])
	c.String(&key, maxKey)
	content.Fields(c)
	if err := c.Finish(); err != nil {
		return "", nil, fmt.Errorf("decode %s: %w", kind, err)
	}
	return key, content, nil
}

// Checker finds the commands that [DecodeBody] rejects. It reuses one body of each kind, and copies no dialog or other
// byte slice. It is for one goroutine at a time.
type Checker struct {
	decoder *wire.Codec
	bodies  map[core.Kind]core.Body
}

// NewChecker returns a Checker.
func NewChecker() *Checker { return &Checker{wire.CheckingDecoder(), map[core.Kind]core.Body{}} }

// Check returns the error that [DecodeBody] would return for b.
func (k *Checker) Check(b []byte) error {
	_, _, err := decodeBody(k.decoder, b, k.blank)
	return err
}

func (k *Checker) blank(kind core.Kind) core.Body {
	body := k.bodies[kind]
	if body == nil {
		k.bodies[kind] = newBody(kind)
		return k.bodies[kind]
	}
	reflect.ValueOf(body).Elem().SetZero() // a decoder does not touch the fields that the input omits
	return body
}

// ageSize is the size in bytes of the Age field, which comes first in an encoded command. The size is fixed so that a
// retry can update the age without changing any other byte (RULES.md, rule 4).
const ageSize = 8

// AppendCommand appends an encoded command to dst. It writes the fields Age, Origin and Deadline, and then the body. If
// the command or a field is too long, the error names the command type and the limit that was exceeded.
func AppendCommand(dst []byte, cmd *core.Command) ([]byte, error) {
	start := len(dst)
	c := wire.Encoder(binary.LittleEndian.AppendUint64(dst, uint64(cmd.Age)))
	cmd.Origin.Fields(c)
	wire.Int(c, &cmd.Deadline)
	if err := c.Err(); err != nil {
		return dst, fmt.Errorf("encode command: %w", err)
	}
	out, err := AppendBody(c.Buffer(), cmd.Key, cmd.Body)
	if err != nil {
		return dst, err
	}
	if n := len(out) - start; n > wire.MaxCommand {
		return dst, fmt.Errorf("encode %s: %d bytes exceed the limit of %d: %w", cmd.Body.Kind(), n, wire.MaxCommand, wire.ErrTooLong)
	}
	return out, nil
}

// SetAge updates the age field of an encoded command before the command is sent again. The age is the time since the
// event that the command reports.
func SetAge(encoded []byte, age time.Duration) {
	binary.LittleEndian.PutUint64(encoded[:ageSize], uint64(age))
}

// DecodeCommand decodes the output of [AppendCommand]. The result does not share memory with b. Errors wrap [ErrKind]
// or an error of package wire.
func DecodeCommand(b []byte) (core.Command, error) {
	if len(b) < ageSize {
		return core.Command{}, fmt.Errorf("decode command: %d bytes: %w", len(b), wire.ErrTruncated)
	}
	cmd := core.Command{Age: time.Duration(binary.LittleEndian.Uint64(b))}
	c := wire.Decoder(b[ageSize:])
	cmd.Origin.Fields(c)
	wire.Int(c, &cmd.Deadline)
	if err := c.Err(); err != nil {
		return core.Command{}, fmt.Errorf("decode command: %w", err)
	}
	var err error
	if cmd.Key, cmd.Body, err = DecodeBody(c.Rest()); err != nil {
		return core.Command{}, err
	}
	return cmd, nil
}

// DecodeEntry decodes a log entry. The error says which command could not be decoded and why. A replica stops on such
// an error.
func DecodeEntry(b []byte) (Entry, error) {
	at, encoded, err := wire.SplitEntry(b)
	if err != nil {
		return Entry{}, err
	}
	e := Entry{At: core.Time(at), Commands: make([]core.Command, len(encoded))}
	for i, b := range encoded {
		if e.Commands[i], err = DecodeCommand(b); err != nil {
			return Entry{}, fmt.Errorf("command %d of %d: %w", i+1, len(encoded), err)
		}
	}
	return e, nil
}

// AppendResult appends the encoding of a result to dst, in the form sent to the node that proposed the command. It needs
// no frame, because it is never stored and the connection between the nodes detects damage.
func AppendResult(dst []byte, r *Result) []byte { return new(Coder).AppendResult(dst, r) }

// AppendResult is like the function [AppendResult].
func (k *Coder) AppendResult(dst []byte, r *Result) []byte {
	k.codec = *wire.ClippingEncoder(dst)
	return core.EncodeWith(&k.codec, r)
}

// DecodeResult decodes the output of [AppendResult].
func DecodeResult(b []byte) (Result, error) { return new(Coder).DecodeResult(b) }

// DecodeResult is like the function [DecodeResult].
func (k *Coder) DecodeResult(b []byte) (Result, error) {
	k.codec, k.result = *wire.Decoder(b), Result{}
	k.result.Fields(&k.codec)
	return k.result, k.codec.Finish()
}

// AppendCDR appends the encoding of a CDR to dst, in the form that the CDR store uses.
func AppendCDR(dst []byte, r *calls.CDR) []byte { return appendFrame(dst, frameCDR, cdrVersion, r) }

// DecodeCDR decodes the output of [AppendCDR].
func DecodeCDR(b []byte) (r calls.CDR, err error) {
	err = decodeFrame(b, frameCDR, cdrVersion, &r)
	return r, err
}

// AppendTransfer appends the encoding of a transfer to dst, in the form that the CDR store uses.
func AppendTransfer(dst []byte, t *ledger.Transfer) []byte {
	return appendFrame(dst, frameTransfer, transferVersion, t)
}

// DecodeTransfer decodes the output of [AppendTransfer].
func DecodeTransfer(b []byte) (t ledger.Transfer, err error) {
	err = decodeFrame(b, frameTransfer, transferVersion, &t)
	return t, err
}

// appendFrame appends a record in a frame of its own.
func appendFrame(dst []byte, kind frameKind, version uint8, r core.Encodable) []byte {
	const usual = 128 // initial capacity; avoids four reallocations
	return wire.AppendFrame(dst, version, uint8(kind), core.Encode(make([]byte, 0, usual), r))
}

// decodeFrame decodes a record written by appendFrame.
func decodeFrame(b []byte, kind frameKind, version uint8, r core.Encodable) error {
	payload, err := readFrame(b, kind, version)
	if err == nil {
		err = core.Decode(payload, r)
	}
	if err != nil {
		return fmt.Errorf("decode %T: %w", r, err)
	}
	return nil
}

// readFrame returns the payload of b, which must be exactly one frame of the given kind.
func readFrame(b []byte, kind frameKind, newest uint8) ([]byte, error) {
	f, rest, err := wire.ReadFrame(b, newest)
	if err != nil {
		return nil, err
	}
	if f.Kind != uint8(kind) {
		return nil, fmt.Errorf("unexpected frame of kind %d, expected kind %d: %w", f.Kind, kind, wire.ErrMalformed)
	}
	if len(rest) > 0 {
		return nil, fmt.Errorf("%d unexpected bytes after the frame: %w", len(rest), wire.ErrMalformed)
	}
	return f.Payload, nil
}
