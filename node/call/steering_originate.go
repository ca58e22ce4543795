package call

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strconv"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media"
	"tandem/sip"
)

// maxForwards is that of a request that begins here (RFC 3261 section 8.1.1.6).
const maxForwards = 70

// inviteOf returns the INVITE of a record. A call that an order has opened gets one that stands
// in for the caller's, so that it hunts as all calls do.
func inviteOf(rec *calls.Call) (inviteRecord, error) {
	if !unprepared(rec) {
		return readInvite(rec.Invite)
	}
	ip, err := netip.ParseAddr(rec.ServiceAddr)
	here := sip.Peer{Addr: netip.AddrPortFrom(ip, core.SIPPort)}
	return inviteRecord{listener: ip, invite: sip.InviteState{
		From: from("", rec.Caller, hostOf(ip)), To: from("", rec.Callee, hostOf(ip)), MaxForwards: maxForwards + 1, Source: here, ReplyTo: here,
	}}, err
}

// unprepared reports a call that an order has opened and for which no owner has dialled.
func unprepared(rec *calls.Call) bool { return rec.Control != nil && len(rec.Invite) == 0 }

// prepare commits what StartCall has of other calls: offer, ports and the salt of the keys. Only
// then is the callee dialled, so that a failover target repeats the very same INVITE.
func (st *steering) prepare(now time.Time, rec *calls.Call) {
	st.phase, st.takeover.displaced = hunting, nil
	st.count(Received)
	st.setup.offer, st.setup.late = media.PlayableOffer(st.listener.ip), false
	if peer, ok := st.kit.cfg.Records.Call(rec.Control.Peer); ok {
		v, err := voiceOf(&peer)
		if err != nil {
			st.teardown.explain("the other call cannot be bridged: %v", err)
			st.teardown.abandon(now, core.EndFailed, 488, 88)
			return
		}
		st.setup.offer = v.offer
		if r, err := readInvite(peer.Invite); err == nil && peer.Controlled().Keep == core.ByCaller && readIdentity(r.invite.From, r.invite.To, r.pass).private {
			st.setup.pass.Add("Privacy", "id") // a transfer does not reveal a withheld number
		}
	}
	st.media.reserve()
	rand.Read(st.media.salt[:]) // never fails
	st.journal.commit(now, cluster.PriorityUrgent, &calls.UpdateLegs{
		Call: st.id, Epoch: st.epoch, ServiceAddr: st.listener.ip.String(), Invite: st.setup.inviteRecord(), Offer: st.setup.offer,
	})
}

// prepared takes the outcome of that commit.
func (st *steering) prepared(now time.Time, ev committed) {
	switch {
	case st.phase != hunting:
	case ev.err == nil && ev.result.Code == core.OK:
		st.count(Placed)
		st.hunt.proceed(now)
	case ev.result.Code == core.StaleEpoch:
		st.drop()
	default:
		st.note(slog.LevelWarn, "call is not dialled", "code", ev.result.Code, "err", ev.err)
		st.teardown.abandon(now, core.EndCommitTimeout, 504, 102)
	}
}

// voice is how the parties of a call talk.
type voice struct {
	codec   string
	payload uint8
	offer   []byte // for somebody who is to talk with them
}

var (
	errNotRelayed = errors.New("its media does not pass the relay")
	errEndToEnd   = errors.New("its media is encrypted from end to end")
)

// voiceOf reads the voice of an answered call, or says why we cannot take part in it.
func voiceOf(rec *calls.Call) (voice, error) {
	streams, err := media.ReadStreams(rec.Media)
	if err != nil {
		return voice{}, errNotRelayed
	}
	k, dialogs := rec.Controlled(), [2][]byte{rec.DialogA, rec.DialogB}
	side := partyWithout(k.Vacant)
	if k.Keep == core.ByCallee {
		side = media.B
	}
	party, errParty := readLeg(dialogs[side])
	other, errOther := readLeg(dialogs[side.Other()]) // it was sent the party's own description
	if err := errors.Join(errParty, errOther); err != nil {
		return voice{}, err
	}
	offer, err := media.AgreedOffer(party.listener, other.sent, party.sent, rec.Codec)
	if err != nil {
		return voice{}, fmt.Errorf("its parties have agreed on no voice codec: %w", err)
	}
	switch _, sent, _ := parseAudio(party.sent); {
	case k.Vacant != 0:
	case sent.RTP.Port() != streams[0].Port[side]:
		return voice{}, errNotRelayed
	case media.HasSRTP(party.sent) && media.HasSRTP(other.sent) && streams[0].Remote[side].Crypto.Suite == media.SuiteNone:
		return voice{}, errEndToEnd
	}
	_, audio, err := parseAudio(offer)
	if err != nil {
		return voice{}, err
	}
	payload, err := strconv.ParseUint(audio.Formats[0], 10, 7)
	return voice{codec: audio.Codec, payload: uint8(payload), offer: offer}, err
}

// Codec returns the codec of an answered call, or why the call can neither be played to nor
// bridged.
func Codec(rec *calls.Call) (string, error) {
	v, err := voiceOf(rec)
	return v.codec, err
}
