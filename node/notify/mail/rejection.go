package mail

import (
	"errors"
	"fmt"
	"maps"
	"net/textproto"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// rejection is the error for a message or recipients that a working server has not accepted.
type rejection struct {
	replies   []string
	permanent bool // every reply was a 5xx
	served    int  // the number of recipients that have the message
	unrelayed int  // the number of replies that deny relaying
	anonymous bool // the client has not signed in
}

var (
	// noRelay matches the replies with which Postfix, Sendmail, Exim and Exchange say that they forward no mail for this client.
	noRelay = regexp.MustCompile(`(?i)\b(relay access denied|relaying denied|relay not permitted|unable to relay)\b`)
	// noAccess matches the reply that Postfix's submission port gives to a client that has not signed in. If the client has signed in,
	// the same reply means that the server rejects this recipient.
	noAccess = regexp.MustCompile(`^5\.7\.1 .*Recipient address rejected: Access denied`)
	// ourFault matches the replies that reject our sender address, our host or our login, and so affect all mail of the channel.
	// They can look like the rejection of one recipient or one message, because Postfix and Exim send them in reply to RCPT, and
	// other servers at the end of the message. The enhanced status codes 5.1.7 and 5.1.8 reject the sender's address (RFC 3463),
	// 5.7.8 rejects the credentials (RFC 4954), and Gmail sends 5.4.5 when the account has reached its sending limit.
	ourFault = regexp.MustCompile(`(?i)^5\.(1\.[78]|7\.8|4\.5)\b|\b((sender address|client host|helo command) rejected|sender verify failed|` +
		`authentication (is )?required|SendAsDenied)`)
)

func (r *rejection) Error() string {
	text := strings.Join(r.replies, "; ")
	if r.served > 0 {
		text += "; the other recipients have the message"
	}
	return text
}

// add records the error of a command, and reports whether it concerns only this message. A broken connection concerns the whole
// channel. So do the replies that end the session (421), or that ask for a password or for TLS (530, 534, 535, 538),
// or that match ourFault.
func (r *rejection) add(subject string, err error) bool {
	reply, ok := errors.AsType[*textproto.Error](err)
	if !ok || slices.Contains([]int{421, 530, 534, 535, 538}, reply.Code) || ourFault.MatchString(reply.Msg) {
		return false
	}
	if noRelay.MatchString(reply.Msg) || r.anonymous && noAccess.MatchString(reply.Msg) {
		r.unrelayed++
	}
	r.replies, r.permanent = append(r.replies, fmt.Sprintf("%s: %v", subject, err)), r.permanent && reply.Code >= 500
	return true
}

// Rejected reports whether a working server has not accepted a message or a recipient, so that other mail may still succeed.
func Rejected(err error) bool {
	_, ok := errors.AsType[*rejection](err)
	return ok
}

// Permanent reports whether err is a permanent rejection (5xx) of a message or of its remaining recipients, so that retrying
// is pointless. A fault of the channel is never permanent.
func Permanent(err error) bool {
	r, ok := errors.AsType[*rejection](err)
	return ok && r.permanent
}

const (
	// keepReceipts exceeds the time for which any caller repeats a message.
	keepReceipts = 72 * time.Hour
	maxReceipts  = 100_000
)

// Receipts remembers who already has a message that other recipients still lack. It lives in memory, so a recipient can get a
// second copy, with the same Message-ID, after a node failure. The zero value is ready, and is safe for concurrent use.
type Receipts struct {
	mu     sync.Mutex
	served map[receiptKey]receipt
	swept  time.Time
}

type receiptKey struct{ server, message string }

type receipt struct {
	to []string
	at time.Time
}

func (r *Receipts) of(k receiptKey) []string {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.served[k].to)
}

func (r *Receipts) set(k receiptKey, to []string) {
	if r == nil || k.message == "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.served == nil {
		r.served = map[receiptKey]receipt{}
	}
	if time.Since(r.swept) > time.Hour {
		r.swept = time.Now()
		maps.DeleteFunc(r.served, func(_ receiptKey, old receipt) bool { return time.Since(old.at) > keepReceipts })
	}
	if delete(r.served, k); len(to) > 0 && len(r.served) < maxReceipts {
		r.served[k] = receipt{to, time.Now()}
	}
}
