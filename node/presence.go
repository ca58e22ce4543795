package node

import (
	"tandem/fsm"
	"tandem/node/address"
	"tandem/node/alarm"
)

// unreachable are the service addresses that the state gives to this process and that do
// not lead to it: the kernel has the last word.
func (n *Node) unreachable() (out []alarm.Alarm) {
	if n.calls == nil || !n.Serving() {
		return nil // another alarm says so
	}
	var mine []fsm.Address
	n.replica.View(func(s *fsm.State) { mine = s.OwnedAddresses(n.id, n.cluster.Incarnation()) })
	for _, a := range mine {
		why := n.absence(a.IP)
		if why == "" {
			continue
		}
		next := "on " + string(n.id) + ": ip address show; tandem config check FILE"
		if a.Move == fsm.MoveNetlink {
			next += "; does another host have " + a.IP + "?"
		}
		out = append(out, alarm.Alarm{
			Kind: alarm.Address, Subject: a.IP, Text: "is given to " + string(n.id) + ", which does not have it: " + why, Next: next,
			After: addressPatience, For: 3 * alarmsEvery,
		})
	}
	return out
}

// absence says why an address of this process does not lead to it; nothing: it does.
func (n *Node) absence(text string) string {
	l := n.listenerOf(text)
	if l == nil {
		return "its ports are not open, as the log says"
	}
	here := l.present.Load()
	if _, system := n.opts.Network.(SystemNetwork); system {
		if known, err := address.Here(l.ip); err == nil {
			here = known
		}
	}
	if here || l.takes.Load() == takesNothing {
		return ""
	}
	if why, ok := l.absence.Load().(string); ok && !l.present.Load() {
		return why
	}
	return "no interface has it"
}
