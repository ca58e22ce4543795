package kernel

import (
	"slices"

	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"
)

// family holds the parts of the eBPF program that differ between IPv4 and IPv6.
type family struct {
	name        string // makes labels unique
	version     int64
	size        int16 // of the IP header, which ends with the source and destination addresses
	addressSize int16
	check       code // accepts only a UDP packet without options or fragments; R1 holds the frame's length and is kept
	finish      code // completes the new IP header
}

// ipv4 returns the parts of the eBPF program that are specific to IPv4 (RFC 791 section 3.1).
func ipv4(tos uint8) family {
	const size = 20
	const header = stackUDP - size
	const service, length, fragment, ttl, protocol, checksum = header + 1, header + 2, header + 6, header + 8, header + 9, header + 10
	finish := code{
		asm.StoreImm(regStack, service, int64(tos), asm.Byte),
		asm.StoreImm(regStack, ttl, hopLimit, asm.Byte),
		asm.StoreImm(regStack, checksum, 0, asm.Half),
		asm.Mov.Imm(asm.R0, 0),
	}
	for at := int16(header); at < stackUDP; at += 2 { // the header checksum (RFC 1071)
		finish = append(finish, asm.LoadMem(asm.R1, regStack, at, asm.Half), asm.Add.Reg(asm.R0, asm.R1))
	}
	for range 2 { // adds the carries
		finish = append(finish, asm.Mov.Reg(asm.R1, asm.R0), asm.RSh.Imm(asm.R1, 16), asm.And.Imm(asm.R0, 0xffff), asm.Add.Reg(asm.R0, asm.R1))
	}
	return family{
		name: "ipv4", version: 4, size: size, addressSize: 4,
		check: slices.Concat(
			code{
				asm.LoadMem(asm.R0, regStack, protocol, asm.Byte),
				asm.JNE.Imm(asm.R0, unix.IPPROTO_UDP, labelNext),
				asm.LoadMem(asm.R0, regStack, header, asm.Byte),
				asm.JNE.Imm(asm.R0, 4<<4|size/4, labelNext),
			},
			loadNetwork(asm.R0, fragment, asm.Half),
			code{asm.JSet.Imm(asm.R0, 0x3fff, labelNext)}, // the flag "more fragments" and the fragment's offset
			loadNetwork(asm.R0, length, asm.Half),
			code{asm.Add.Imm(asm.R0, ethernetSize), asm.JNE.Reg(asm.R0, asm.R1, labelNext)},
		),
		finish: append(finish, asm.Xor.Imm(asm.R0, 0xffff), asm.StoreMem(regStack, checksum, asm.R0, asm.Half)),
	}
}

// ipv6 returns the parts of the eBPF program that are specific to IPv6 (RFC 8200 section 3).
func ipv6(tos uint8) family {
	const size = 40
	const header = stackUDP - size
	const length, nextHeader, hops = header + 4, header + 6, header + 7
	return family{
		name: "ipv6", version: 6, size: size, addressSize: 16,
		check: slices.Concat(
			code{
				asm.LoadMem(asm.R0, regStack, nextHeader, asm.Byte),
				asm.JNE.Imm(asm.R0, unix.IPPROTO_UDP, labelNext),
				asm.LoadMem(asm.R0, regStack, header, asm.Byte),
				asm.RSh.Imm(asm.R0, 4),
				asm.JNE.Imm(asm.R0, 6, labelNext),
			},
			loadNetwork(asm.R0, length, asm.Half),
			code{asm.Add.Imm(asm.R0, ethernetSize+size), asm.JNE.Reg(asm.R0, asm.R1, labelNext)},
		),
		finish: code{
			asm.Mov.Imm(asm.R0, 6<<28|int32(tos)<<20), // the version, the traffic class and an empty flow label
			asm.HostTo(asm.BE, asm.R0, asm.Word),
			asm.StoreMem(regStack, header, asm.R0, asm.Word),
			asm.StoreImm(regStack, hops, hopLimit, asm.Byte),
		},
	}
}

// source and destination return the offsets of the packet's source and destination IP addresses on the eBPF stack.
func (ip family) source() int16      { return stackUDP - 2*ip.addressSize }
func (ip family) destination() int16 { return stackUDP - ip.addressSize }

// copyHeaders returns eBPF instructions that copy the IP, UDP and RTP headers between the packet and the stack, using
// the given kernel helper function. They leave zero in register R0 on success.
func (ip family) copyHeaders(helper asm.BuiltinFunc) code {
	return code{
		asm.Mov.Reg(asm.R1, regPacket),
		asm.Mov.Imm(asm.R2, ethernetSize),
		asm.Mov.Reg(asm.R3, regStack),
		asm.Add.Imm(asm.R3, int32(stackUDP-ip.size)),
		asm.Mov.Imm(asm.R4, int32(ip.size+udpSize+rtpSize)),
		asm.Mov.Imm(asm.R5, 0),
		helper.Call(),
	}
}

// adjustChecksum generates the eBPF code that adds register R4 to the UDP checksum, if the packet has one. The code
// calls bpf_l4_csum_replace, which also supports checksum offloading and cannot fail once the headers have been
// written.
func (ip family) adjustChecksum(flags int32) code {
	return code{
		asm.Mov.Reg(asm.R1, regPacket),
		asm.Mov.Imm(asm.R2, int32(ethernetSize+ip.size+udpChecksum)),
		asm.Mov.Imm(asm.R3, 0),
		asm.Mov.Imm(asm.R5, flags|unix.BPF_F_MARK_MANGLED_0),
		asm.FnL4CsumReplace.Call(),
	}
}
