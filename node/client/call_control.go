package client

import (
	"context"
	"net/http"
)

// Dial specifies the number to call and the account that pays for the call.
type Dial struct {
	Callee  string `json:"callee" minLength:"1" maxLength:"63"`
	Caller  string `json:"caller,omitempty" maxLength:"63" doc:"Number that is shown; absent: that of the other party, or none"`
	Account string `json:"account,omitempty" maxLength:"64" doc:"Who pays; absent: as for the call that it is connected with"`
	Ingress string `json:"ingress,omitempty" maxLength:"69" doc:"Mapping gateway or phone:NUMBER of the account, whose rules and prices apply"`
	Gateway string `json:"gateway,omitempty" maxLength:"64" doc:"The only routing gateway to try, even if it is disabled or has no prefix for the number"`
}

// Playback is a request to play a sound to the parties of a call. They hear the sound instead of each other.
type Playback struct {
	Sound  string `json:"sound" minLength:"1" maxLength:"64" doc:"A stored sound, or tone: one second of 400 Hz"`
	To     string `json:"to,omitempty" enum:"both,caller,callee" doc:"absent: both"`
	Times  uint16 `json:"times,omitempty" maximum:"30000" doc:"absent: once; at most ten minutes in all"`
	HangUp bool   `json:"hang_up,omitempty" doc:"End the call afterwards"`
}

// Origination is a request to place a call.
type Origination struct {
	First  Dial     `json:"first"`
	Second Dial     `json:"second,omitzero" doc:"A callback: called when the first party answers, and connected with it"`
	Play   Playback `json:"play,omitzero" doc:"For the first party, when it answers"`
}

// CallTransfer is a request to connect one party of a call with another number.
type CallTransfer struct {
	To    Dial   `json:"to"`
	Keep  string `json:"keep,omitempty" enum:"caller,callee" doc:"Who stays; absent: the caller, if the call has one"`
	Blind bool   `json:"blind,omitempty" doc:"Release the other party at once, and not when the new one answers"`
}

// Placed identifies the call that an origination or a call transfer is setting up.
type Placed struct {
	Call  string `json:"call"`
	Index uint64 `json:"index"`
	At    Time   `json:"at"`
}

// Sound is a recording that can be played into calls.
type Sound struct {
	ID     string  `json:"id"`
	Length Seconds `json:"length"`
}

// SoundType is the media type of a sound file.
const SoundType = "audio/wav"

// Originate places a call. The key is an idempotency key: repeating the request with the same key places no second
// call.
func (c *Client) Originate(ctx context.Context, key string, o Origination) (p Placed, err error) {
	_, err = c.post(ctx, "/calls", key, o, &p)
	return p, err
}

// TransferCall transfers one party of call id by placing a new call to connect it with. The key is an idempotency key,
// as in Originate.
func (c *Client) TransferCall(ctx context.Context, id, key string, t CallTransfer) (p Placed, err error) {
	_, err = c.post(ctx, path("calls", id, "transfer"), key, t, &p)
	return p, err
}

// Play starts playing a sound into a call, replacing any sound that is already playing.
func (c *Client) Play(ctx context.Context, id string, p Playback) (d Done, err error) {
	_, err = c.exchange(ctx, request{method: http.MethodPut, path: path("calls", id, "playback"), key: NewKey()}, p, &d)
	return d, err
}

// StopPlayback stops the sound that is playing in a call, so that the parties hear each other again.
func (c *Client) StopPlayback(ctx context.Context, id string) (d Done, err error) {
	_, err = c.remove(ctx, path("calls", id, "playback"), nil, &d)
	return d, err
}

// Sounds returns all sounds in a single page, sorted by name.
func (c *Client) Sounds(ctx context.Context) (List[Sound], error) {
	return fetch[Sound](ctx, c, "/sounds", Page{}.values())
}

// PutSound stores a WAV file under a name.
func (c *Client) PutSound(ctx context.Context, id string, wav []byte) (s Sound, r Receipt, err error) {
	r, err = c.exchange(ctx, request{method: http.MethodPut, path: path("sounds", id), kind: SoundType, body: wav}, nil, &s)
	return s, r, err
}

// SoundFile returns a sound as a WAV file.
func (c *Client) SoundFile(ctx context.Context, id string) ([]byte, error) {
	wav, _, err := c.send(ctx, request{method: http.MethodGet, path: path("sounds", id), accept: SoundType})
	return wav, err
}

// DeleteSound removes a sound.
func (c *Client) DeleteSound(ctx context.Context, id string) (d Done, err error) {
	_, err = c.remove(ctx, path("sounds", id), nil, &d)
	return d, err
}
