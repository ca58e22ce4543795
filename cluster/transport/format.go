package transport

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"tandem/cluster/format"
)

// A dialling node offers the formats that it can use as additional ALPN names, starting with the format in force. If the
// accepting node can use none of them, it selects the first name, sends the name of its own format and closes the
// connection. Both nodes can then name both formats, and compatible nodes need no further round trip.
const (
	formatPrefix  = "tandem-format/"
	maxFormatName = 255
)

// offerFormats appends the ALPN names of this node's formats to names.
func (n *Network) offerFormats(names []string) []string {
	own := n.cfg.Levels()
	for level := own.Oldest; level <= own.Newest; level++ {
		names = append(names, formatPrefix+format.Name(level))
	}
	return names
}

// offeredFormat returns the first format among a peer's ALPN names, and reports whether this node can use any of the
// peer's formats.
func (n *Network) offeredFormat(names []string) (first string, usable bool) {
	own := n.cfg.Levels()
	for _, name := range slices.Backward(names) {
		if name, ok := strings.CutPrefix(name, formatPrefix); ok {
			first, usable = name, usable || own.Has(format.Level(name))
		}
	}
	return first, usable
}

// rejectFormat tells an incompatible peer this node's format, closes the connection and returns the reason.
func (c *Conn) rejectFormat(theirs string) error {
	defer c.Close()
	_, _ = io.WriteString(c, format.Name(c.network.cfg.Levels().Oldest)) // the connection is rejected even if the peer is gone
	return c.mismatch(theirs)
}

// formatRejected reads the format of a peer that has rejected ours, closes the connection and returns the reason.
func (c *Conn) formatRejected() error {
	defer c.Close()
	_ = c.SetReadDeadline(time.Now().Add(helloTimeout))
	theirs, _ := io.ReadAll(io.LimitReader(c, maxFormatName)) // after an error, the format is reported as unknown
	err := c.mismatch(string(theirs))
	c.network.cfg.Refusals.Note(sourceOf(c), err.Error())
	return err
}

func (c *Conn) mismatch(theirs string) error {
	return fmt.Errorf("node %s uses data format %q, but this node uses format %q: %w; install the same version on both nodes",
		c.peer, theirs, format.Name(c.network.cfg.Levels().Oldest), format.ErrMismatch)
}
