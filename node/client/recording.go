package client

import (
	"context"
	"io"
	"strconv"
)

// Recording describes a call recording. Files on nodes or sinks that are currently unreachable are left out.
type Recording struct {
	Length      Seconds        `json:"length" doc:"Length of the audio, which equals the talk time"`
	Parts       int            `json:"parts" doc:"Number of parts that were found. Each node that relayed the call has written a part"`
	Gaps        []RecordingGap `json:"gaps" nullable:"false" doc:"Periods without recorded audio, which are played as silence"`
	Unreachable []string       `json:"unreachable" nullable:"false" doc:"Nodes and sinks that did not respond and may hold the missing parts"`
	Undecodable bool           `json:"undecodable,omitempty" doc:"A party used a codec that cannot be decoded, such as G.723.1 or AMR, and is played as silence"`
}

// RecordingGap is a period in which nothing was recorded. Times are measured from the answer.
type RecordingGap struct {
	From Seconds `json:"from" doc:"Start of the gap, in seconds after the answer"`
	To   Seconds `json:"to" doc:"End of the gap, in seconds after the answer"`
}

// Recording describes the recording that belongs to a CDR.
func (c *Client) Recording(ctx context.Context, cdr uint64) (r Recording, err error) {
	_, err = c.get(ctx, path("cdrs", strconv.FormatUint(cdr, 10), "recording"), nil, &r)
	return r, err
}

// RecordingAudio writes the recording that belongs to a CDR to w, as a stereo WAV file.
func (c *Client) RecordingAudio(ctx context.Context, cdr uint64, w io.Writer) error {
	return c.download(ctx, path("cdrs", strconv.FormatUint(cdr, 10), "recording", "audio"), SoundType, w)
}

// Listen writes a live call to w as a stereo WAV stream, until the call ends or 30 minutes have passed.
func (c *Client) Listen(ctx context.Context, call string, w io.Writer) error {
	return c.download(ctx, path("calls", call, "audio"), SoundType, w)
}
