package client

import (
	"context"
	"net/http"
	"net/url"
	"slices"
)

// Dial specifies the number to call and the account that pays for the call.
type Dial struct {
	Callee         string `json:"callee" minLength:"1" maxLength:"63" doc:"Number to call"`
	Caller         string `json:"caller,omitempty" maxLength:"63" doc:"Caller ID to show; default: the number of the other party, if there is one"`
	Account        string `json:"account,omitempty" maxLength:"64" doc:"Account that pays; default: the account of the call that this call is bridged with"`
	MappingGateway string `json:"mapping_gateway,omitempty" maxLength:"69" doc:"Mapping gateway or phone:NUMBER of the account. Its rules and prices apply to the call"`
	Gateway        string `json:"gateway,omitempty" maxLength:"64" doc:"The only routing gateway to try, even if it is disabled or has no prefix for the number"`
}

// Playback is a request to play a sound to the parties of a call. They hear the sound instead of each other.
type Playback struct {
	Sound  string `json:"sound" minLength:"1" maxLength:"256" doc:"Name of a stored sound or a prompt, a phrase such as balance,amount:12.50:USD, or tone for one second at 400 Hz"`
	To     string `json:"to,omitempty" enum:"both,caller,callee" doc:"Party that hears the sound; default: both"`
	Times  uint16 `json:"times,omitempty" maximum:"30000" doc:"How often to play the sound, up to ten minutes in total; default: once"`
	HangUp bool   `json:"hang_up,omitempty" doc:"Hang up the call after the sound"`
}

// Origination is a request to place a call.
type Origination struct {
	First  Dial     `json:"first" doc:"The party to call first"`
	Second Dial     `json:"second,omitzero" doc:"For a callback, the party to call and connect after the first party answers"`
	Play   Playback `json:"play,omitzero" doc:"Sound to play to the first party when it answers"`
}

// CallTransfer is a request to connect one party of a call with another number.
type CallTransfer struct {
	To    Dial   `json:"to" doc:"The new party to call"`
	Keep  string `json:"keep,omitempty" enum:"caller,callee" doc:"Party that stays on the call; default: the caller, if the call has one"`
	Blind bool   `json:"blind,omitempty" doc:"Hang up the other party immediately, instead of when the new party answers"`
}

// Placed identifies the call that an origination or a call transfer is setting up.
type Placed struct {
	Call  string `json:"call" doc:"ID of the new call"`
	Index uint64 `json:"index" doc:"Log index at which the call was created"`
	At    Time   `json:"at" doc:"When the call was created"`
}

// Sound is a recording that can be played into calls.
type Sound struct {
	ID     string  `json:"id" doc:"ID of the sound"`
	Length Seconds `json:"length" doc:"Length of the sound, in seconds"`
}

// Prompt is a sentence or word that announcements are made of.
type Prompt struct {
	Name   string `json:"name" doc:"Name by which menus and phrases refer to the prompt"`
	Text   string `json:"text" doc:"The words in English"`
	Sound  string `json:"sound" doc:"Name under which the prompt is uploaded in the requested language"`
	Status string `json:"status" enum:"uploaded,built-in,missing" doc:"A missing prompt is played in English"`
}

// The values of Prompt.Status.
const (
	PromptUploaded = "uploaded"
	PromptBuiltIn  = "built-in"
	PromptMissing  = "missing"
)

// SoundType is the media type of a sound file.
const SoundType = "audio/wav"

// Originate places a call. The key is an idempotency key: repeating the request with the same key places no second
// call.
func (c *Client) Originate(ctx context.Context, key string, o Origination) (p Placed, err error) {
	_, err = c.post(ctx, "/calls", key, o, &p)
	return p, err
}

// TransferCall transfers one party of the call with the given ID. It places a new call and connects the party to that
// call. The key is an idempotency key, as in Originate.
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

// Sounds returns all sounds, sorted by name.
func (c *Client) Sounds(ctx context.Context) (all List[Sound], err error) {
	for more := true; more && err == nil; more = all.Next != "" {
		before := all.Items
		all, err = fetch[Sound](ctx, c, "/sounds", Page{Cursor: all.Next, Limit: 1000}.values())
		all.Items = slices.Insert(all.Items, 0, before...)
	}
	return all, err
}

// Prompts returns the built-in prompts and their status in a language. An empty language selects the system's default.
func (c *Client) Prompts(ctx context.Context, language string) (List[Prompt], error) {
	q := Page{}.values()
	q.set("language", language)
	return fetch[Prompt](ctx, c, "/prompts", q)
}

// Say returns a prompt or a phrase as a WAV file. An empty language selects the system's default.
func (c *Client) Say(ctx context.Context, phrase, language string) ([]byte, error) {
	q := query{url.Values{"phrase": {phrase}}}
	q.set("language", language)
	wav, _, err := c.send(ctx, request{method: http.MethodGet, path: "/prompts/audio", query: q.Values, accept: SoundType})
	return wav, err
}

// PutSound stores a WAV file under a name.
func (c *Client) PutSound(ctx context.Context, id string, wav []byte, conditions ...Condition) (s Sound, r Receipt, err error) {
	put := request{method: http.MethodPut, path: path("sounds", id), kind: SoundType, body: wav, key: NewKey()}
	for _, on := range conditions {
		on(&put)
	}
	r, err = c.exchange(ctx, put, nil, &s)
	return s, r, err
}

// SoundFile returns a sound as a WAV file.
func (c *Client) SoundFile(ctx context.Context, id string) ([]byte, error) {
	wav, _, err := c.send(ctx, request{method: http.MethodGet, path: path("sounds", id), accept: SoundType})
	return wav, err
}
