// Package voicemail mails recorded voice messages as WAV files.
//
// It stores nothing: the messages wait in the replicated state. The leader commits a claim on a message, mails it, and
// then commits its removal. If the node dies in between, the next leader mails the message again with the same
// Message-ID. The node calls [Sender.SendDue] periodically.
package voicemail

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"tandem/cluster"
	"tandem/fsm"
	"tandem/fsm/alarms"
	"tandem/fsm/core"
	"tandem/fsm/voicemail"
	"tandem/media"
	"tandem/media/codec"
	"tandem/media/record"
	"tandem/node/notify/alarm"
	"tandem/node/notify/channel"
	"tandem/node/notify/mail"
)

const (
	// Every is how often the leader should check for messages.
	Every = 2 * time.Second
	// defaultChannel is the mail channel for phones whose reseller has no channel of its own.
	defaultChannel = "default"
	// shortest is the minimum length of a voice message. A shorter message is discarded, because it means that the
	// caller hung up at the beep.
	shortest = time.Second
)

// Sender mails voice messages. All exported fields are required.
type Sender struct {
	View     func(func(*fsm.State))
	Propose  func(ctx context.Context, class cluster.Priority, key string, body core.Body) (fsm.Result, error)
	LogTime  func() core.Time
	InCharge func() bool
	Channels channel.Opener
	Alarms   *alarm.List
	Log      *slog.Logger

	failed map[core.CallID]string // why the last attempt to mail a waiting message has failed
}

// SendDue emails the voicemail messages that are ready to be sent. It sends them only if this node is the one
// responsible for voicemail delivery. It must not be called concurrently.
func (s *Sender) SendDue(ctx context.Context) {
	var waiting []voicemail.Message
	if s.InCharge() {
		s.View(func(st *fsm.State) { waiting = st.Voicemail.Finished() })
	}
	failed := map[core.CallID]string{}
	var found []alarm.Alarm
	for _, m := range waiting {
		why := s.failed[m.Call]
		if ctx.Err() == nil && m.Wait <= s.LogTime() && s.commit(ctx, &voicemail.Mail{Call: m.Call}) {
			why = s.attempt(ctx, &m)
		}
		if why != "" {
			failed[m.Call] = why
			found = append(found, alarm.Alarm{Subject: m.Phone, Text: "has undelivered mail: " + why})
		}
	}
	s.failed = failed
	s.Alarms.Report(alarm.Voicemail, found...)
}

func (s *Sender) commit(ctx context.Context, b *voicemail.Mail) bool {
	r, err := s.Propose(ctx, cluster.PriorityExtend, "", b)
	return err == nil && r.Code == core.OK
}

// attempt sends a voicemail message by email. It returns the reason for the failure if sending should be retried, and
// "" otherwise.
func (s *Sender) attempt(ctx context.Context, m *voicemail.Message) (why string) {
	if err := s.send(ctx, m); err != nil {
		expired := s.LogTime().Sub(m.At) > voicemail.Lifetime
		why = channel.Reason(err)
		if s.Log.Warn("mailing a voice message failed", "phone", m.Phone, "dropped", expired, "err", why); !expired {
			return why
		}
	}
	s.commit(ctx, &voicemail.Mail{Call: m.Call, Done: true}) // if this fails, the message is mailed again
	return ""
}

func (s *Sender) send(ctx context.Context, m *voicemail.Message) error {
	ctx, cancel := context.WithTimeout(ctx, voicemail.Lease/2)
	defer cancel()
	var to []string
	var via alarms.Channel
	s.View(func(st *fsm.State) {
		phone, _ := st.Directory.Phone(m.Phone)
		account, _ := st.Ledger.Account(phone.Account)
		to = phone.VoicemailTo
		for _, id := range []string{defaultChannel, account.Reseller} {
			if c, _ := st.Alarms.Channel(id); strings.HasPrefix(c.URL, "smtp") {
				via = c
			}
		}
	})
	parts, err := s.Channels.Vault.OpenParts(voicemail.Owner(m.Call), m.Keys, m.Parts)
	if err != nil {
		return fmt.Errorf("decrypt the message: %w", err)
	}
	sound := decode(parts)
	switch {
	case sound.Length() < shortest:
		return nil
	case len(to) == 0:
		return errors.New("the phone has been deleted or has no voicemail address")
	case via.ID == "":
		return fmt.Errorf("mail channel %q not found", defaultChannel)
	}
	server, err := s.Channels.Mail(&via)
	if err != nil {
		return err
	}
	caller, at := cmp.Or(m.Caller, "an unknown caller"), m.At.Std().UTC()
	return server.Send(ctx, mail.Message{
		ID: fmt.Sprintf("voicemail.%x", m.Call), To: to, Subject: fmt.Sprintf("Voice message for %s from %s", m.Phone, caller),
		Text: fmt.Sprintf("Phone: %s\nCaller: %s\nTime: %s\nLength: %s\n\nThe message is attached.\n",
			m.Phone, caller, at.Format("2006-01-02 15:04:05 MST"), sound.Length().Round(time.Second)),
		Attachments: []mail.Attachment{{Name: at.Format("voicemail-20060102-150405.wav"), Type: "audio/wav", Data: sound.WAV()}},
	})
}

// decode joins the recorded parts of a voicemail message into one sound. Gaps between the parts are filled with
// silence.
func decode(parts [][]byte) media.Sound {
	var chunks []record.Chunk
	var length time.Duration
	for _, part := range parts {
		if c, ok := record.ParseChunk(part); ok {
			chunks, length = append(chunks, c), min(max(length, c.To), voicemail.Longest)
		}
	}
	var stereo bytes.Buffer
	mixer := record.NewMixer(&stereo, 0, length)
	for _, c := range chunks {
		_ = mixer.Add(c) // writing to a buffer never fails
	}
	_ = mixer.Flush(length)
	const sampleSize = 4 // the caller is on the first of two 16-bit channels
	pcm := make([]int16, stereo.Len()/sampleSize)
	for i := range pcm {
		pcm[i] = int16(binary.LittleEndian.Uint16(stereo.Bytes()[i*sampleSize:]))
	}
	return media.Sound(codec.PCMA.NewEncoder(codec.NarrowRate, length).Encode(nil, pcm))
}
