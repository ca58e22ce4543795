package bgp

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"strings"
)

// maxReply is the largest reply of BIRD that is read, in bytes.
const maxReply = 1 << 20

// codeNoRoute is BIRD's reply code for "Network not found".
const codeNoRoute = "8001"

var errNoSession = errors.New("no BGP session is established")

// table returns the name of BIRD's routing table for an address. The names of the table's protocols start with it.
func table(ip netip.Addr) string {
	if ip.Is4() {
		return "tandem4"
	}
	return "tandem6"
}

// sessions returns the names of the established sessions that can announce ip. If there are none, it returns an error.
func (d *Driver) sessions(ctx context.Context, ip netip.Addr) ([]string, error) {
	reply, err := d.ask(ctx, "show protocols")
	if err != nil {
		return nil, err
	}
	var up, down []string
	learns := false
	for line := range strings.Lines(reply) {
		switch f := strings.Fields(line); { // name, protocol, table, state, since, details
		case len(f) < 5 || !strings.HasPrefix(f[0], table(ip)+"_"):
		case f[1] == "Kernel":
			learns = f[3] == "up"
		case f[1] == "BGP" && f[3] == "up":
			up = append(up, f[0])
		case f[1] == "BGP":
			down = append(down, f[0]+": "+cmp.Or(strings.Join(f[5:], " "), f[3]))
		}
	}
	switch {
	case !learns || len(up)+len(down) == 0:
		return nil, fmt.Errorf(`BIRD lacks the protocols %s_*, which announce %s: load the bird.conf that "tandem init" wrote`, table(ip), ip)
	case len(up) == 0:
		return nil, fmt.Errorf("%w (%s): check the router's address and the AS numbers", errNoSession, strings.Join(down, "; "))
	}
	return up, nil
}

// ask sends a command to BIRD's control socket and returns the text of the reply.
func (d *Driver) ask(ctx context.Context, command string) (string, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", d.socket)
	if errors.Is(err, fs.ErrPermission) {
		return "", fmt.Errorf("BIRD cannot be reached: %w: add Tandem's user to the group bird", err)
	} else if err != nil {
		return "", fmt.Errorf("BIRD cannot be reached: %w: start BIRD, or correct bgp.socket", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	lines := bufio.NewScanner(io.LimitReader(conn, maxReply))
	reply, err := readReply(lines) // the greeting
	if err == nil {
		_, err = fmt.Fprintln(conn, command)
	}
	if err == nil {
		reply, err = readReply(lines)
	}
	if err != nil {
		return "", fmt.Errorf("BIRD's command %q failed: %w", command, cmp.Or(ctx.Err(), err))
	}
	return reply, nil
}

// readReply reads one reply. A line starts with a code of four digits, or with a space if it repeats the last code. A
// space after the code marks the last line. Codes from 8000 on are errors.
func readReply(lines *bufio.Scanner) (string, error) {
	var text strings.Builder
	for lines.Scan() {
		line := lines.Text()
		switch {
		case len(line) < 5 || line[0] == ' ':
			text.WriteString(line + "\n")
		case line[4] != ' ':
			text.WriteString(line[5:] + "\n")
		case line[0] >= '8' && line[:4] != codeNoRoute:
			return "", errors.New(line[5:])
		default:
			return text.String(), nil
		}
	}
	return "", cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
}
