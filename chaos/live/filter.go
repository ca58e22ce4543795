package live

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"tandem/chaos"
)

// table is the name of the nftables table that holds all of this package's rules.
const table = "tandem_chaos"

// cut is a packet filter rule. It drops a percentage of the packets from one node's cluster address to another's.
type cut struct {
	from, to netip.Addr
	percent  int
}

// cutsOf lists the directions in which a network fault drops packets.
func cutsOf(f chaos.Fault, nodes []Node) (all []cut) {
	percent := 100
	if f.Kind == chaos.Loss {
		percent = max(1, int(f.Chance*100))
	}
	for _, a := range nodes {
		for _, b := range nodes {
			if f.Between(a.Name, b.Name) {
				all = append(all, cut{a.IP, b.IP, percent})
			}
		}
	}
	return all
}

// filter makes the packet filter drop packets, until the returned function undo is called.
func (d *Driver) filter(cuts []cut) (undo func() error, err error) {
	if err := d.cfg.Safety.filtered(); err != nil {
		return nothing, err
	}
	change := func(by int) error {
		d.filtering.Lock() // so that older rules cannot overwrite newer rules
		defer d.filtering.Unlock()
		d.mu.Lock()
		for _, c := range cuts {
			if d.cuts[c] += by; d.cuts[c] == 0 {
				delete(d.cuts, c)
			}
		}
		text := rules(d.cuts)
		d.mu.Unlock()
		return nft(text)
	}
	return func() error { return change(-1) }, change(+1)
}

// rules returns an nftables script that blocks the given network links, replacing the whole nftables table in one
// transaction. If there are no links to block, the script deletes the table.
func rules(cuts map[cut]int) string {
	if len(cuts) == 0 {
		return noTable
	}
	var lines []string
	for c := range cuts {
		family := "ip"
		if c.from.Is6() {
			family = "ip6"
		}
		rule := fmt.Sprintf("add rule inet %s out %s saddr %s %s daddr %s ", table, family, c.from, family, c.to)
		if c.percent < 100 {
			rule += fmt.Sprintf("numgen random mod 100 < %d ", c.percent)
		}
		lines = append(lines, rule+"counter drop")
	}
	slices.Sort(lines)
	head := []string{
		noTable + "add table inet " + table,
		"add chain inet " + table + " out { type filter hook output priority 0; policy accept; }",
	}
	return strings.Join(append(head, lines...), "\n") + "\n"
}

// noTable is an nft script that deletes the table, whether or not it exists.
const noTable = "add table inet " + table + "\ndelete table inet " + table + "\n"

// unfilter removes all of this package's rules from the packet filter.
func unfilter() error { return nft(noTable) }

// filters reports whether a fault can be injected with the packet filter on this machine.
func (d *Driver) filters(f chaos.Fault) bool {
	is := f.Kind == chaos.Partition || f.Kind == chaos.Cut || f.Kind == chaos.Loss
	return is && canFilter() && !slices.ContainsFunc(d.cfg.Nodes, func(n Node) bool { return !n.IP.IsValid() })
}

// Dropped reports whether the packet filter implements a fault and has dropped a packet of it.
func (d *Driver) Dropped(f chaos.Fault) bool {
	if !d.filters(f) {
		return false
	}
	listed, _ := exec.Command("nft", "list", "table", "inet", table).Output() // empty if there is no rule
	return slices.ContainsFunc(cutsOf(f, d.cfg.Nodes), func(c cut) bool {
		return regexp.MustCompile(fmt.Sprintf(`saddr %s .*daddr %s .*packets [1-9]`, c.from, c.to)).Match(listed)
	})
}

func canFilter() bool {
	_, err := exec.LookPath("nft")
	return err == nil && os.Geteuid() == 0
}

func nft(text string) error {
	cmd := exec.Command("nft", "-f", "-")
	cmd.Stdin = strings.NewReader(text)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nft: %w: %s", err, strings.TrimSpace(string(out)))
	}
	return nil
}
