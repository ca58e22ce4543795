// Package call is the call control of the back-to-back user agent. It joins the two legs of a call (A to the caller, B
// to the callee), asks the replicated state machine whether the call may start and continue, and tells the peers only
// what has been committed.
//
// A [Control] owns a few shards. A shard is one goroutine that owns many calls; the call's ID selects its shard.
// Everything that concerns a call (SIP messages, timers, commit results, media and cluster events) reaches the shard as
// an event. The call's step function updates the call and returns actions, which the shard executes. Neither ever
// blocks: commits, sends and fsyncs report their results as new events.
//
// A [Call] consists of parts, each in the files named after it: setup, hunt (route failover), party, media, offers,
// credit, liveness, teardown, journal, takeover (node failover), steering and announcer.
//
// The dialog with each party has its own state machine, in package leg. The call as a whole has a phase:
//
//	created    starting  hunting  talking  over
//	starting   hunting   ending   over
//	hunting    answering ending   over
//	answering  talking   ending   over
//	talking    ending    over
//	ending     ending    over
//	over       over
//
// Each line names a phase, and then the phases that may follow it. Only a call from the replicated state skips
// starting, and any call is over as soon as it moves to another node.
//
// The package never decides about money, numbers or routes (the plan returned by StartCall does), and leaves the
// parsing of SIP and SDP to packages sip and media. It never ends a call that this node does not own: each decision
// carries the call's epoch, which grows with every change of owner.
//
//	control, err := call.New(call.Config{Key: key, Proposer: p, Outbox: o, Records: r, ...})
//	listener, err := control.Listener(call.ListenerConfig{IP: ip, Relay: relay})
//	endpoint, err := sip.New(sip.Config{Packet: conn, Handler: listener, Permit: lease.Permit})
//	listener.Serve(endpoint)
//	go control.Run(ctx)
//	go endpoint.Run(ctx)
//	control.AdoptAll(ctx, records, logTime) // the calls that the replicated state assigns to this node
//
// The identifiers of our legs are keyed hashes of the call ID (package legid). So every node can compute the
// transaction identifiers of a call that it never saw, and can find the call of a message without a lookup table.
package call
