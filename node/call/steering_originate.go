package call

import (
	"log/slog"
	"net/netip"
	"time"

	"tandem/cluster"
	"tandem/fsm/calls"
	"tandem/fsm/core"
	"tandem/media/sdp"
	"tandem/node/call/callerid"
	"tandem/node/call/internal/saved"
	"tandem/sip"
)

// maxForwards is the Max-Forwards of a request that we originate (RFC 3261 section 8.1.1.6).
const maxForwards = 70

// inviteOf returns the inbound INVITE that is stored in a call's record. A call placed through the API has no such
// INVITE, so inviteOf makes one up. The call can then be routed like any other call.
func inviteOf(rec *calls.Call) (saved.Invite, error) {
	if !unprepared(rec) {
		return saved.ReadInvite(rec.Invite)
	}
	ip, err := netip.ParseAddr(rec.ServiceAddr)
	here := sip.Peer{Addr: netip.AddrPortFrom(ip, core.SIPPort)}
	return saved.Invite{Listener: ip, Invite: sip.InviteState{
		From: callerid.From("", rec.Caller, hostOf(ip)), To: callerid.From("", rec.Callee, hostOf(ip)), MaxForwards: maxForwards + 1, Source: here, ReplyTo: here,
	}}, err
}

// unprepared reports whether a call was placed through the API and no node has dialled it yet.
func unprepared(rec *calls.Call) bool { return rec.Control != nil && len(rec.Invite) == 0 }

// prepare commits the SDP offer, ports and SRTP salt of a call that the switch originates, since its StartCall has
// none. The callee is dialled only afterwards, so that a new owner can repeat exactly the same INVITE.
func (st *steering) prepare(now time.Time, rec *calls.Call) {
	st.enter(hunting)
	st.takeover.displaced = nil
	st.count(Received)
	st.setup.offer, st.setup.late = sdp.PlayableOffer(st.listener.ip), false
	if peer, ok := st.kit.cfg.Records.Call(rec.Control.Peer); ok && (peer.Controlled().Service != calls.ServiceAgent || peer.Control.Vacant != calls.LegA) {
		v, err := saved.VoiceOf(&peer)
		if err != nil {
			st.teardown.explain("cannot connect this call to the other call: %v", err)
			st.teardown.abandon(now, core.EndFailed, 488, 88)
			return
		}
		st.setup.offer, st.plan.Profile.NoTranscoding = v.Offer, peer.Profile.NoTranscoding
		if r, err := saved.ReadInvite(peer.Invite); err == nil && peer.Controlled().Keep == core.ByCaller && callerid.ReadIdentity(r.Invite.From, r.Invite.To, r.Pass).Private {
			st.setup.pass.Add("Privacy", "id") // a transfer does not reveal a withheld number
		}
	}
	st.journal.commit(now, cluster.PriorityUrgent, &calls.UpdateLegs{
		Call: st.id, Epoch: st.epoch, ServiceAddr: st.listener.ip.String(), Invite: st.setup.prepareRecord(), Offer: st.setup.offer,
	})
}

// prepared continues a call that the switch originates, once the call's initial state has been committed or refused.
func (st *steering) prepared(now time.Time, ev committed) {
	switch {
	case st.phase != hunting:
	case ev.err == nil && ev.result.Code == core.OK:
		st.count(Placed)
		if rec, _ := st.kit.cfg.Records.Call(st.id); rec.Controlled().Referrer != (core.CallID{}) {
			st.announcer.dueAt.set(now.Add(redialAfter)) // in a semi-attended transfer, the callee has just been cancelled
			return
		}
		st.hunt.proceed(now)
	case ev.result.Code == core.StaleEpoch:
		st.drop()
	default:
		st.note(slog.LevelWarn, "placing the call failed", "code", ev.result.Code, "err", ev.err)
		st.teardown.abandon(now, core.EndCommitTimeout, 504, 102)
	}
}

// Codec returns the codec of an answered call. It fails if we cannot play sounds into the call or bridge it.
func Codec(rec *calls.Call) (string, error) {
	v, err := saved.VoiceOf(rec)
	return v.Codec, err
}
