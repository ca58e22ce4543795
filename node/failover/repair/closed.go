package repair

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// socketID is struct inet_diag_sockid from linux/inet_diag.h: the ports, the addresses, the interface and a cookie.
type socketID [48]byte

// destroyClosed removes the socket of an earlier connection that had the same addresses and ports, if this host has
// closed that connection. Linux keeps such a socket for a minute or longer, and replaces it on its own only in some
// states and only if the connection used TCP timestamps. An open socket is left alone, because it has an owner.
//
// The kernel needs the option CONFIG_INET_DIAG_DESTROY.
func (d description) destroyClosed() error {
	var id socketID
	binary.BigEndian.PutUint16(id[0:], d.local.Port())
	binary.BigEndian.PutUint16(id[2:], d.remote.Port())
	copy(id[4:], d.local.Addr().AsSlice())
	copy(id[20:], d.remote.Addr().AsSlice())
	binary.BigEndian.PutUint64(id[40:], ^uint64(0)) // matches any cookie

	const stateOffset, idOffset = 1, 4 // in struct inet_diag_msg
	found, err := d.sockDiag(unix.SOCK_DIAG_BY_FAMILY, 0, id)
	if err == nil && len(found) == 1 && len(found[0]) >= idOffset+len(id) {
		switch found[0][stateOffset] {
		case unix.BPF_TCP_FIN_WAIT1, unix.BPF_TCP_FIN_WAIT2, unix.BPF_TCP_CLOSING, unix.BPF_TCP_LAST_ACK, unix.BPF_TCP_TIME_WAIT:
			// The cookie ensures that no other socket is destroyed, such as the listener of the port.
			copy(id[40:], found[0][idOffset+40:])
			_, err = d.sockDiag(unix.SOCK_DESTROY, unix.NLM_F_ACK, id)
		}
	}
	if err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("remove the socket of an earlier connection (needs the kernel option CONFIG_INET_DIAG_DESTROY): %w", err)
	}
	return nil
}

// sockDiag sends a request about one TCP socket to the kernel, and returns the responses. See sock_diag(7).
func (d description) sockDiag(command, flags int, id socketID) ([][]byte, error) {
	req := nl.NewNetlinkRequest(command, flags)
	req.AddRawData(append([]byte{byte(d.family()), unix.IPPROTO_TCP, 0, 0, 0, 0, 0, 0}, id[:]...)) // struct inet_diag_req_v2
	return req.Execute(unix.NETLINK_SOCK_DIAG, 0)
}
