// Package sip is the signalling layer of a back-to-back user agent: transport,
// transactions, and dialogs as values.
//
// It owns one service address ([Endpoint]): the UDP socket, the connections of
// TCP, TLS and WebSocket, the parser's limits, the RFC 3261 and RFC 6026
// transaction state machines with their timers, and the retransmission of a 2xx
// until its ACK.
// Messages of one Call-ID, its timers and its transactions belong to one shard,
// a single goroutine, so a [Handler] sees the events of a call one at a time
// and in the order in which they arrived.
//
// It never deals with money, media or the cluster: bodies are opaque bytes, and call control decides whether a call is
// answered. It does not resolve host names, so destinations are IP addresses. URIs are parsed by sipgo. Transport,
// transactions and dialogs are our own, because sipgo does not keep the messages of a call in order and its
// transactions cannot be rebuilt on another node.
//
// # The path of a message
//
// Datagrams are read in batches. Each one is first rate limited: traffic from unknown sources (Config.Known) above
// Config.Budget is dropped, and so is anything that Config.Gate rejects. Nothing is allocated up to this point. A
// byte-identical retransmission is answered with the stored response of its transaction. Only then is a message parsed.
// An invalid message is rejected with a status or dropped, as RFC 3261 and RFC 4475 require; no datagram uses more than
// 256 kB of memory. An overloaded shard rejects new calls with 503, starting with unknown sources, but still accepts
// the messages of existing calls. Each of these outcomes is counted once in [Stats].
//
// On a stream transport, an in-dialog request goes to the first entry of the route set, or else to the peer's Contact.
// It uses the dialog's own connection, identified by a [Conn], if that connection leads there, and otherwise a separate
// connection. It is never sent to another peer that has since got the same address. A UDP request of more than 1,300
// bytes is sent over TCP, and falls back to UDP if the peer does not accept TCP (RFC 3261 section 18.1.1).
//
// A message on a stream is sent only once, so it is held while it may not be sent (hold.go). The file move.go has the
// operations that keep transactions alive when the address moves to another node.
//
// # A call through the endpoint
//
// Call control implements [Handler] and must not block in it: it posts the
// event to the call's own mailbox. The endpoint's methods may be called from
// any goroutine, and from inside the handler.
//
//	func (c *control) Request(req *sip.Request, tx *sip.ServerTx) {
//		switch {
//		case req.Method == sip.INVITE && req.ToTag == "":
//			a := req.Invite(tag)          // all that is needed to answer A, on any node
//			tx.Respond(a.Response(100))   // once the call is committed
//			out, err := sip.NewInvite(sip.InviteSpec{
//				URI: "sip:4420@198.51.100.7", Dest: gateway, CallID: id, FromTag: ft, Branch: branch,
//				From: "<sip:4930@203.0.113.20>", To: "<sip:4420@198.51.100.7>", Contact: c.endpoint.Contact("leg-b", sip.UDP),
//				MaxForwards: req.MaxForwards - 1, Body: offer, ContentType: "application/sdp",
//			})
//			b, err := c.endpoint.Request(out, sip.Options{FirstResponse: 4 * time.Second},
//				func(res *sip.Response, err error) {
//					switch {
//					case err != nil:             // ErrTimeout, ErrTransport: next candidate
//					case res.Status < 200:       // tx.Respond(a.Response(180))
//					case res.Status < 300:       // every 2xx, also a repeated one
//						legB, _ := sip.NewClientDialog(out, res)
//						c.endpoint.Send(legB.Ack())
//						legA, _ := a.Dialog(contactA)
//						ok := a.Response(200)    // repeated by the endpoint until A's ACK
//						ok.Headers.Add("Contact", "<"+contactA+">")
//						ok.SetBody("application/sdp", answer)
//						tx.Respond(ok)
//					default:                     // the ACK has been sent already
//					}
//				})
//		case req.Method == sip.ACK:           // tx is nil: A has our 200
//		case req.Method == sip.BYE:
//			legA.Receive(req)                 // checks the CSeq
//			c.endpoint.Request(legB.Request(sip.BYE), sip.Options{}, nil)
//			tx.Respond(req.Response(200, "")) // once the end is committed
//		}
//	}
//
// bridge_test.go contains a complete, working bridge of two legs.
//
// A [Dialog] and an [InviteState] can be encoded as bytes, so that another node can decode them and continue the call.
// [Endpoint.Restore] recreates the server transaction, Options.Restored recreates the client transaction, and
// [Dialog.Jump] keeps the new owner's CSeq numbers above the old owner's.
package sip
