package aws

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// translation is a stateless 1:1 NAT on a network interface. It uses eBPF instead of netfilter, because the kernel's RTP
// relay receives and sends packets without passing netfilter. It ends with the process.
type translation struct{ links []link.Link }

// Offsets in an IPv4 header (RFC 791), and the sizes of headers.
const (
	ipFragment    = 6
	ipProtocol    = 9
	ipChecksum    = 10
	ipSource      = 12
	ipDestination = 16

	ipSize    = 20
	etherSize = 14
	icmpSize  = 8
)

// translate makes packets for private arrive at public, and packets from public leave from private.
func translate(device int, private, public netip.Addr) (*translation, error) {
	t := &translation{}
	for direction, code := range map[ebpf.AttachType]asm.Instructions{
		ebpf.AttachTCXIngress: rewrite(ipDestination, private, public),
		ebpf.AttachTCXEgress:  rewrite(ipSource, public, private),
	} {
		program, err := load(code)
		if err != nil {
			return nil, errors.Join(err, t.close())
		}
		// The program comes first, so that the RTP relay sees the translated packet.
		l, err := link.AttachTCX(link.TCXOptions{Interface: device, Program: program, Attach: direction, Anchor: link.Head()})
		program.Close() // the link keeps the program loaded
		if err != nil {
			return nil, errors.Join(fmt.Errorf("translate %s to %s: %w", private, public, err), t.close())
		}
		t.links = append(t.links, l)
	}
	return t, nil
}

func (t *translation) close() (err error) {
	for _, l := range t.links {
		err = errors.Join(err, l.Close())
	}
	return err
}

// mute keeps the host from sending packets from a private address, until the next boot. Many images configure secondary
// addresses automatically. After a crash, such a host would reject the peers' packets with TCP resets and ICMP errors
// until the Elastic IP has moved, and the peers would end their calls. Translated packets are not affected.
func mute(private netip.Addr) error {
	rule := netlink.NewRule()
	rule.Src, rule.Type, rule.Priority = netlink.NewIPNet(private.AsSlice()), unix.FR_ACT_BLACKHOLE, 1
	if err := netlink.RuleAdd(rule); err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("add a routing rule for %s: %w", private, err)
	}
	return nil
}

// canTranslate returns an error if this process could not translate addresses on an interface.
func canTranslate(device int) error {
	program, err := load(rewrite(ipSource, netip.IPv4Unspecified(), netip.IPv4Unspecified()))
	if err != nil {
		return err
	}
	defer program.Close()
	if _, err := link.QueryPrograms(link.QueryOptions{Target: device, Attach: ebpf.AttachTCXIngress}); err != nil {
		return fmt.Errorf("translating an Elastic IP needs Linux 6.6 or later: %w", err)
	}
	return nil
}

func load(code asm.Instructions) (*ebpf.Program, error) {
	program, err := ebpf.NewProgram(&ebpf.ProgramSpec{Name: "tandem_nat", Type: ebpf.SchedCLS, Instructions: code, License: "Apache-2.0"})
	if err != nil {
		return nil, fmt.Errorf("translating an Elastic IP needs eBPF and the capabilities CAP_BPF and CAP_NET_ADMIN: %w", err)
	}
	return program, nil
}

// The registers, stack offsets and labels of the program.
const (
	regPacket = asm.R6
	regHeader = asm.R7 // offset in the packet of the header that is being processed

	stackCopy    = -24 // the bytes that were read last
	stackAddress = -32

	labelTCP, labelICMP, labelQuote, labelDone = "tcp", "icmp", "quote", "done"
)

// rewrite returns a program that replaces one address by another in a field of the IPv4 header, and corrects the
// checksums. It also translates the header that an ICMP error quotes (RFC 5508 section 4.2), which path MTU discovery
// depends on.
func rewrite(field int32, from, to netip.Addr) asm.Instructions {
	const udpChecksum, tcpChecksum, unreachable, timeExceeded, nextProgram = 6, 16, 3, 11, -1
	r := replacement{int32(binary.NativeEndian.Uint32(from.AsSlice())), int32(binary.NativeEndian.Uint32(to.AsSlice()))}
	type code = asm.Instructions
	return slices.Concat(
		code{asm.Mov.Reg(regPacket, asm.R1), asm.Mov.Imm(regHeader, etherSize-2)},
		read(2),
		code{
			copied(0, asm.Half), asm.HostTo(asm.BE, asm.R0, asm.Half), asm.JNE.Imm(asm.R0, unix.ETH_P_IP, labelDone),
			asm.Mov.Imm(regHeader, etherSize),
		},
		r.header(field),
		code{
			// Only the first fragment has a transport header.
			copied(ipFragment, asm.Half), asm.HostTo(asm.BE, asm.R0, asm.Half), asm.JSet.Imm(asm.R0, 0x1fff, labelDone),
			copied(0, asm.Byte), asm.And.Imm(asm.R0, 0x0f), asm.LSh.Imm(asm.R0, 2), asm.Add.Reg(regHeader, asm.R0),
			copied(ipProtocol, asm.Byte), asm.JNE.Imm(asm.R0, unix.IPPROTO_UDP, labelTCP),
		},
		r.checksum(asm.FnL4CsumReplace, udpChecksum, unix.BPF_F_PSEUDO_HDR|unix.BPF_F_MARK_MANGLED_0),
		code{asm.Ja.Label(labelDone), asm.JNE.Imm(asm.R0, unix.IPPROTO_TCP, labelICMP).WithSymbol(labelTCP)},
		r.checksum(asm.FnL4CsumReplace, tcpChecksum, unix.BPF_F_PSEUDO_HDR),
		code{asm.Ja.Label(labelDone), asm.JNE.Imm(asm.R0, unix.IPPROTO_ICMP, labelDone).WithSymbol(labelICMP)},
		read(1),
		code{
			copied(0, asm.Byte), asm.JEq.Imm(asm.R0, unreachable, labelQuote), asm.JNE.Imm(asm.R0, timeExceeded, labelDone),
			asm.Add.Imm(regHeader, icmpSize).WithSymbol(labelQuote),
		},
		// The quoted packet went the other way. Its header keeps its sum, so the ICMP checksum stays valid.
		r.header(ipSource+ipDestination-field),
		code{asm.Mov.Imm(asm.R0, nextProgram).WithSymbol(labelDone), asm.Return()},
	)
}

// replacement holds the old and the new address in the byte order of a packet.
type replacement struct{ from, to int32 }

// header replaces the address in a field of the current IPv4 header. It ends the program if the address differs.
func (r replacement) header(field int32) asm.Instructions {
	return slices.Concat(
		read(ipSize),
		asm.Instructions{
			copied(int16(field), asm.Word), asm.JNE.Imm32(asm.R0, r.from, labelDone),
			asm.Mov.Imm32(asm.R0, r.to), asm.StoreMem(asm.RFP, stackAddress, asm.R0, asm.Word),
		},
		call(asm.FnSkbStoreBytes, field,
			asm.Mov.Reg(asm.R3, asm.RFP), asm.Add.Imm(asm.R3, stackAddress), asm.Mov.Imm(asm.R4, 4), asm.Mov.Imm(asm.R5, 0)),
		r.checksum(asm.FnL3CsumReplace, ipChecksum, 0),
	)
}

// checksum corrects the checksum at an offset in the current header.
func (r replacement) checksum(helper asm.BuiltinFunc, offset, flags int32) asm.Instructions {
	return call(helper, offset, asm.Mov.Imm32(asm.R3, r.from), asm.Mov.Imm32(asm.R4, r.to), asm.Mov.Imm(asm.R5, flags|4))
}

// read copies the first n bytes of the current header to the stack.
func read(n int32) asm.Instructions {
	return call(asm.FnSkbLoadBytes, 0, asm.Mov.Reg(asm.R3, asm.RFP), asm.Add.Imm(asm.R3, stackCopy), asm.Mov.Imm(asm.R4, n))
}

// copied loads a field of the bytes that were read last into R0.
func copied(offset int16, size asm.Size) asm.Instruction {
	return asm.LoadMem(asm.R0, asm.RFP, stackCopy+offset, size)
}

// call calls a kernel helper for an offset in the current header. It ends the program if the packet is too short.
func call(helper asm.BuiltinFunc, offset int32, arguments ...asm.Instruction) asm.Instructions {
	return append(arguments, asm.Mov.Reg(asm.R1, regPacket), asm.Mov.Reg(asm.R2, regHeader), asm.Add.Imm(asm.R2, offset),
		helper.Call(), asm.JNE.Imm(asm.R0, 0, labelDone))
}
