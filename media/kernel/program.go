package kernel

import (
	"slices"
	"time"
	"unsafe"

	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"
)

// This file assembles the eBPF program, so that building Tandem needs no C compiler. The program copies a packet's
// headers to its stack, checks and changes them there, and writes them back. It never writes to a packet directly,
// because the kernel would then copy the headers of every TCP packet on the interface before it runs the program.

// maxBacklog is the largest gap in RTP sequence numbers after which the eBPF program still keeps packets in order.
// If the program has just left packets to user space, the missing ones may be waiting in the relay's socket, so it
// queues the new packet behind them. A larger gap suggests that the relay is overloaded, so the program forwards the
// packet itself. Any other gap is loss.
const maxBacklog = 16

// hopLimit is the time to live of a forwarded packet, which is Linux's default for a packet from a socket.
const hopLimit = 64

// Registers that keep their values across calls of helpers. R0 to R5 hold temporary values.
const (
	regPacket = asm.R6 // the kernel's struct __sk_buff
	regSlot   = asm.R7 // the stream's slot
	regNow    = asm.R8 // the time since State.Epoch
	regStep   = asm.R9 // by how much the packet's sequence number exceeds the highest so far
	regStack  = asm.RFP
)

// Offsets in struct __sk_buff (linux/bpf.h).
const (
	packetLength   = 0
	packetType     = 4
	packetProtocol = 16
	packetHasVLAN  = 20
	packetIfindex  = 40
	packetGSOSize  = 176
)

// Sizes of headers in bytes, and offsets in the UDP and RTP headers.
const (
	ethernetSize = 14
	udpSize      = 8
	rtpSize      = 12

	udpLength    = 4
	udpChecksum  = 6
	rtpType      = 1
	rtpSequence  = 2
	rtpTimestamp = 4
	rtpSSRC      = 8
)

// Offsets of the packet headers and the lookup key on the eBPF program's stack. The IP header is stored directly before
// the UDP header.
const (
	stackRTP = -rtpSize
	stackUDP = stackRTP - udpSize
	stackKey = -112

	stackHeaderSize = stackKey - 8 // of the RTP header with its optional parts
)

// Byte offsets by which the eBPF program accesses the fields of the structs key and slot.
const (
	keyFrom    = stackKey + int16(unsafe.Offsetof(key{}.from))
	keyTo      = stackKey + int16(unsafe.Offsetof(key{}.to))
	keyPorts   = stackKey + int16(unsafe.Offsetof(key{}.ports))
	keyIfindex = stackKey + int16(unsafe.Offsetof(key{}.ifindex))
	keyVersion = stackKey + int16(unsafe.Offsetof(key{}.version))

	slotOwner      = int16(unsafe.Offsetof(slot{}.owner))
	slotIfindex    = int16(unsafe.Offsetof(slot{}.ifindex))
	slotTo         = int16(unsafe.Offsetof(slot{}.to))
	slotPorts      = int16(unsafe.Offsetof(slot{}.ports))
	slotMaxLength  = int16(unsafe.Offsetof(slot{}.maxLength))
	slotAddressSum = int16(unsafe.Offsetof(slot{}.addressSum))
	slotPortSum    = int16(unsafe.Offsetof(slot{}.portSum))
	slotPassed     = int16(unsafe.Offsetof(slot{}.passed))
	slotState      = int16(unsafe.Offsetof(slot{}.state))

	stateEpoch     = slotState + int16(unsafe.Offsetof(State{}.Epoch))
	stateUntil     = slotState + int16(unsafe.Offsetof(State{}.Until))
	stateLast      = slotState + int16(unsafe.Offsetof(State{}.Last))
	statePackets   = slotState + int16(unsafe.Offsetof(State{}.Packets))
	stateBytes     = slotState + int16(unsafe.Offsetof(State{}.Bytes))
	stateHighest   = slotState + int16(unsafe.Offsetof(State{}.Highest))
	stateTimestamp = slotState + int16(unsafe.Offsetof(State{}.Timestamp))
	stateTransit   = slotState + int16(unsafe.Offsetof(State{}.Transit))
	stateJitter    = slotState + int16(unsafe.Offsetof(State{}.Jitter))
	stateMaxJitter = slotState + int16(unsafe.Offsetof(State{}.MaxJitter))
	stateOctets    = slotState + int16(unsafe.Offsetof(State{}.Octets))
	stateClockRate = slotState + int16(unsafe.Offsetof(State{}.ClockRate))
	stateSSRC      = slotState + int16(unsafe.Offsetof(State{}.SSRC))
	stateOffset    = slotState + int16(unsafe.Offsetof(State{}.Offset))
	stateMaxStep   = slotState + int16(unsafe.Offsetof(State{}.MaxStep))
	stateLastType  = slotState + int16(unsafe.Offsetof(State{}.LastType))
	stateTypes     = slotState + int16(unsafe.Offsetof(State{}.Types))
)

// Return values of the BPF program (enum tcx_action_base in linux/bpf.h).
const (
	resultNext    = -1 // the packet is unchanged, and goes to the next program or to its socket
	resultDeliver = 0  // the packet goes to the socket of its new destination
)

// Labels that the code of both IP versions jumps to.
const (
	labelRelease = "release" // releases the slot, and continues at labelPass
	labelPass    = "pass"    // sets slot.passed, and continues at labelNext
	labelNext    = "next"    // leaves the packet alone
)

type code = asm.Instructions

// program holds the parameters of the eBPF program.
type program struct {
	index, slots, control int // file descriptors of the tables
	tos                   uint8
	simulated             bool
}

// assemble returns the program's instructions.
func (p program) assemble() code {
	v4, v6 := ipv4(p.tos), ipv6(p.tos)
	return slices.Concat(
		code{
			asm.Mov.Reg(regPacket, asm.R1),
			// Skip frames that are addressed to another host or have a VLAN tag. Also skip packets in which the kernel
			// has merged several datagrams.
			asm.LoadMem(asm.R0, regPacket, packetType, asm.Word),
			asm.JNE.Imm(asm.R0, unix.PACKET_HOST, labelNext),
			asm.LoadMem(asm.R0, regPacket, packetHasVLAN, asm.Word),
			asm.JNE.Imm(asm.R0, 0, labelNext),
			asm.LoadMem(asm.R0, regPacket, packetGSOSize, asm.Word),
			asm.JNE.Imm(asm.R0, 0, labelNext),
			asm.LoadMem(asm.R0, regPacket, packetProtocol, asm.Word),
			asm.HostTo(asm.BE, asm.R0, asm.Half),
			asm.JEq.Imm(asm.R0, unix.ETH_P_IPV6, v6.name),
			asm.JNE.Imm(asm.R0, unix.ETH_P_IP, labelNext),
		},
		p.relay(v4),
		labelled(v6.name, p.relay(v6)),
		labelled(labelRelease, release()),
		labelled(labelPass, code{asm.StoreImm(regSlot, slotPassed, 1, asm.Word)}),
		labelled(labelNext, code{asm.Mov.Imm(asm.R0, resultNext), asm.Return()}),
	)
}

// relay returns the eBPF code that relays an RTP packet of the given IP version.
func (p program) relay(ip family) code {
	return slices.Concat(parse(ip), p.find(ip), optionalParts(ip), p.acquire(), expect(ip), rewrite(ip), count(), jitter(ip), send(ip))
}

// parse returns eBPF instructions that copy a packet's headers to the stack and check them. They accept only a complete
// UDP datagram that has the fixed header of RTP version 2 (RFC 3550 section 5.1).
func parse(ip family) code {
	return slices.Concat(
		clearStack(stackUDP-ip.size, 0), // without CAP_PERFMON, the verifier does not rely on the helper to fill the stack
		ip.copyHeaders(asm.FnSkbLoadBytes),
		code{asm.JNE.Imm(asm.R0, 0, labelNext), asm.LoadMem(asm.R1, regPacket, packetLength, asm.Word)},
		ip.check,
		loadNetwork(asm.R0, stackUDP+udpLength, asm.Half),
		code{
			asm.Add.Imm(asm.R0, ethernetSize+int32(ip.size)),
			asm.JNE.Reg(asm.R0, asm.R1, labelNext),
			asm.LoadMem(asm.R0, regStack, stackRTP, asm.Byte),
			asm.RSh.Imm(asm.R0, 6),
			asm.JNE.Imm(asm.R0, 2, labelNext),
		},
	)
}

// find generates the eBPF code that looks up a packet's stream and puts it in regSlot. The lookup includes the source
// address, so a packet from an unknown source is passed to user space for validation.
func (p program) find(ip family) code {
	return slices.Concat(
		clearStack(keyFrom, keyPorts),
		toStack(keyFrom, regStack, ip.source(), ip.addressSize),
		toStack(keyTo, regStack, ip.destination(), ip.addressSize),
		toStack(keyPorts, regStack, stackUDP, 4),
		toStack(keyIfindex, regPacket, packetIfindex, 4),
		code{
			asm.StoreImm(regStack, keyVersion, ip.version, asm.Word),
			asm.LoadMapPtr(asm.R1, p.index),
			asm.Mov.Reg(asm.R2, regStack),
			asm.Add.Imm(asm.R2, stackKey),
			asm.FnMapLookupElem.Call(),
			asm.JEq.Imm(asm.R0, 0, labelNext),
			asm.LoadMapPtr(asm.R1, p.slots),
			asm.Mov.Reg(asm.R2, asm.R0),
			asm.FnMapLookupElem.Call(),
			asm.JEq.Imm(asm.R0, 0, labelNext),
			asm.Mov.Reg(regSlot, asm.R0),
		},
	)
}

// acquire returns the eBPF code that locks the stream's slot and sets regNow. If the node's lease has expired or the
// stream is stopped, the code passes the packet on to the socket instead of forwarding it.
func (p program) acquire() code {
	return slices.Concat(
		p.clock(asm.FnKtimeGetBootNs),
		code{
			asm.LoadMapValue(asm.R1, p.control, uint32(unsafe.Offsetof(control{}.deadline))),
			asm.LoadMem(asm.R1, asm.R1, 0, asm.DWord),
			asm.JGE.Reg(asm.R0, asm.R1, labelPass),
		},
		p.clock(asm.FnKtimeGetNs),
		code{
			asm.Mov.Reg(regNow, asm.R0),
			asm.Mov.Imm(asm.R0, ownerNobody),
			asm.Mov.Imm(asm.R1, ownerProgram),
			changeOwner(asm.CmpXchg), // compares with R0, and puts the old value there
			asm.JNE.Imm(asm.R0, ownerNobody, labelPass),
			asm.LoadMem(asm.R0, regSlot, stateEpoch, asm.DWord),
			asm.Sub.Reg(regNow, asm.R0),
		},
	)
}

// release returns the BPF instructions that unlock a slot of shared memory. They use an atomic exchange, so that
// whoever locks the slot next sees everything that the BPF program wrote to it.
func release() code {
	return code{asm.Mov.Imm(asm.R1, ownerNobody), changeOwner(asm.Xchg)}
}

// changeOwner returns a BPF instruction that applies an atomic operation to the owner field of a slot. The operand is
// register R1.
func changeOwner(op asm.AtomicOp) asm.Instruction {
	i := op.Mem(regSlot, asm.R1, asm.Word, slotOwner)
	i.Constant = int64(op >> 8) // otherwise version 0.22.0 of the assembler encodes every atomic operation as an addition
	return i
}

// clock returns the BPF instructions that load the current time into register R0.
func (p program) clock(helper asm.BuiltinFunc) code {
	if p.simulated {
		return code{
			asm.LoadMapValue(asm.R0, p.control, uint32(unsafe.Offsetof(control{}.now))),
			asm.LoadMem(asm.R0, asm.R0, 0, asm.DWord),
		}
	}
	return code{helper.Call()}
}

// expect returns the BPF instructions that accept a packet only if it continues the RTP stream. They store the increase
// of the sequence number in the register regStep.
func expect(ip family) code {
	knownType, inOrder := ip.name+" known type", ip.name+" in order"
	return slices.Concat(
		code{
			asm.LoadMem(asm.R1, regSlot, stateUntil, asm.DWord),
			asm.JSGE.Reg(regNow, asm.R1, labelRelease),
			asm.LoadMem(asm.R0, regPacket, packetLength, asm.Word),
			asm.Sub.Imm(asm.R0, ethernetSize),
			asm.LoadMem(asm.R1, regSlot, slotMaxLength, asm.Word),
			asm.JGT.Reg(asm.R0, asm.R1, labelRelease),
			asm.LoadMem(asm.R0, regStack, stackRTP+rtpType, asm.Byte),
			asm.And.Imm(asm.R0, 0x7f), // without the marker bit
			asm.LoadMem(asm.R1, regSlot, stateTypes, asm.Byte),
			asm.JEq.Reg(asm.R0, asm.R1, knownType),
			asm.LoadMem(asm.R1, regSlot, stateTypes+1, asm.Byte),
			asm.JNE.Reg(asm.R0, asm.R1, labelRelease),
		},
		labelled(knownType, loadNetwork(asm.R0, stackRTP+rtpSSRC, asm.Word)),
		code{asm.LoadMem(asm.R1, regSlot, stateSSRC, asm.Word), asm.JNE.Reg(asm.R0, asm.R1, labelRelease)},
		loadNetwork(regStep, stackRTP+rtpSequence, asm.Half),
		code{
			asm.LoadMem(asm.R1, regSlot, stateHighest, asm.Word),
			asm.Sub.Reg(regStep, asm.R1),
			asm.And.Imm(regStep, 0xffff),
			asm.JEq.Imm(regStep, 0, labelRelease),
			asm.LoadMem(asm.R1, regSlot, stateMaxStep, asm.Half),
			asm.JGT.Reg(regStep, asm.R1, labelRelease),
			asm.JEq.Imm(regStep, 1, inOrder),
			asm.JGT.Imm(regStep, maxBacklog, inOrder),
			asm.LoadMem(asm.R1, regSlot, slotPassed, asm.Word),
			asm.JNE.Imm(asm.R1, 0, labelRelease),
			asm.StoreImm(regSlot, slotPassed, 0, asm.Word).WithSymbol(inOrder),
		},
	)
}

// rewrite changes the packet's addresses, ports and sequence number. The UDP checksum is adjusted and not recomputed, so
// the receiver still detects a packet that was damaged on its way to us.
func rewrite(ip family) code {
	const sequence = stackRTP + rtpSequence
	const oldSequence = stackKey // the key is no longer needed
	return slices.Concat(
		toStack(ip.source(), regStack, ip.destination(), ip.addressSize),
		toStack(ip.destination(), regSlot, slotTo, ip.addressSize),
		toStack(stackUDP, regSlot, slotPorts, 4),
		ip.finish,
		code{
			asm.LoadMem(asm.R0, regStack, sequence, asm.Half),
			asm.StoreMem(regStack, oldSequence, asm.R0, asm.Half),
			asm.HostTo(asm.BE, asm.R0, asm.Half),
			asm.LoadMem(asm.R1, regSlot, stateOffset, asm.Half),
			asm.Add.Reg(asm.R0, asm.R1),
			asm.HostTo(asm.BE, asm.R0, asm.Half),
			asm.StoreMem(regStack, sequence, asm.R0, asm.Half),
		},
		ip.copyHeaders(asm.FnSkbStoreBytes),
		code{asm.JNE.Imm(asm.R0, 0, labelRelease), asm.LoadMem(asm.R4, regSlot, slotAddressSum, asm.Word)},
		ip.adjustChecksum(unix.BPF_F_PSEUDO_HDR),
		code{
			asm.LoadMem(asm.R4, regSlot, slotPortSum, asm.Word),
			asm.LoadMem(asm.R0, regStack, oldSequence, asm.Half),
			asm.Xor.Imm(asm.R0, 0xffff),
			asm.Add.Reg(asm.R4, asm.R0),
			asm.LoadMem(asm.R0, regStack, sequence, asm.Half),
			asm.Add.Reg(asm.R4, asm.R0),
		},
		ip.adjustChecksum(0),
	)
}

// count adds the packet to the stream's counters.
func count() code {
	return slices.Concat(
		code{asm.StoreMem(regSlot, stateLast, regNow, asm.DWord), asm.Mov.Imm(asm.R1, 1)},
		add(statePackets, asm.R1, asm.DWord),
		add(stateHighest, regStep, asm.Word),
		loadNetwork(asm.R1, stackUDP+udpLength, asm.Half),
		code{asm.Sub.Imm(asm.R1, udpSize)},
		add(stateBytes, asm.R1, asm.DWord),
		code{asm.LoadMem(asm.R0, regStack, stackHeaderSize, asm.DWord), asm.Sub.Reg(asm.R1, asm.R0)},
		add(stateOctets, asm.R1, asm.Word),
		code{
			asm.LoadMem(asm.R0, regStack, stackRTP+rtpType, asm.Byte),
			asm.And.Imm(asm.R0, 0x7f),
			asm.StoreMem(regSlot, stateLastType, asm.R0, asm.Byte),
		},
	)
}

// jitter updates the stream's jitter (RFC 3550 appendix A.8), with the same arithmetic as package media.
func jitter(ip family) code {
	const second = int32(time.Second)
	positive, done := ip.name+" positive", ip.name+" send"
	return slices.Concat(
		loadNetwork(asm.R3, stackRTP+rtpTimestamp, asm.Word),
		code{
			asm.LoadMem(asm.R0, regSlot, stateTimestamp, asm.Word),
			asm.JEq.Reg(asm.R3, asm.R0, done),
			asm.StoreMem(regSlot, stateTimestamp, asm.R3, asm.Word),
			// R1 = the arrival time in timestamp units. Whole seconds are converted separately, to avoid an overflow.
			asm.LoadMem(asm.R0, regSlot, stateClockRate, asm.Word),
			asm.Mov.Reg(asm.R1, regNow),
			asm.Div.Imm(asm.R1, second),
			asm.Mul.Reg(asm.R1, asm.R0),
			asm.Mod.Imm(regNow, second),
			asm.Mul.Reg(regNow, asm.R0),
			asm.Div.Imm(regNow, second),
			asm.Add.Reg(asm.R1, regNow),
			// Compute in R1 the absolute difference between the transit times of this RTP packet and the previous one.
			asm.Sub.Reg32(asm.R1, asm.R3),
			asm.LoadMem(asm.R0, regSlot, stateTransit, asm.Word),
			asm.StoreMem(regSlot, stateTransit, asm.R1, asm.Word),
			asm.Sub.Reg32(asm.R1, asm.R0),
			asm.JSGE.Imm32(asm.R1, 0, positive),
			asm.Neg.Imm32(asm.R1, 0),
			// Update the RTP jitter estimate (RFC 3550 appendix A.8): Jitter += R1 - (Jitter+8)/16.
			asm.LoadMem(asm.R0, regSlot, stateJitter, asm.Word).WithSymbol(positive),
			asm.Add.Reg32(asm.R1, asm.R0),
			asm.Add.Imm32(asm.R0, 8),
			asm.RSh.Imm32(asm.R0, 4),
			asm.Sub.Reg32(asm.R1, asm.R0),
			asm.StoreMem(regSlot, stateJitter, asm.R1, asm.Word),
			asm.LoadMem(asm.R0, regSlot, stateMaxJitter, asm.Word),
			asm.JLE.Reg(asm.R1, asm.R0, done),
			asm.StoreMem(regSlot, stateMaxJitter, asm.R1, asm.Word),
		},
	)
}

// send returns the eBPF instructions that unlock the stream's state and send the packet. A packet for the loopback
// interface is delivered locally. For any other packet, the kernel finds the next hop and its MAC address.
func send(ip family) code {
	redirect := ip.name + " redirect"
	return slices.Concat(
		labelled(ip.name+" send", code{asm.LoadMem(asm.R2, regSlot, slotIfindex, asm.Word)}),
		release(),
		code{
			asm.JNE.Imm(asm.R2, loopbackIndex, redirect),
			asm.Mov.Imm(asm.R0, resultDeliver),
			asm.Return(),
			asm.Mov.Reg(asm.R1, asm.R2).WithSymbol(redirect),
			asm.Mov.Imm(asm.R2, 0),
			asm.Mov.Imm(asm.R3, 0),
			asm.Mov.Imm(asm.R4, 0),
			asm.FnRedirectNeigh.Call(),
			asm.Return(),
		},
	)
}

// labelled gives the first instruction a label.
func labelled(label string, c code) code {
	c[0] = c[0].WithSymbol(label)
	return c
}

// loadNetwork loads a number in network byte order from the stack.
func loadNetwork(to asm.Register, at int16, size asm.Size) code {
	return code{asm.LoadMem(to, regStack, at, size), asm.HostTo(asm.BE, to, size)}
}

// toStack copies size bytes to the stack. The size must be a multiple of 4. It uses R0.
func toStack(to int16, base asm.Register, from, size int16) (c code) {
	for i := int16(0); i < size; i += 4 {
		c = append(c, asm.LoadMem(asm.R0, base, from+i, asm.Word), asm.StoreMem(regStack, to+i, asm.R0, asm.Word))
	}
	return c
}

// clearStack fills a range of the stack with zeros, starting at a multiple of 8. It uses R0.
func clearStack(from, to int16) code {
	c := code{asm.Mov.Imm(asm.R0, 0)}
	for at := from &^ 7; at < to; at += 8 {
		c = append(c, asm.StoreMem(regStack, at, asm.R0, asm.DWord))
	}
	return c
}

// add returns eBPF instructions that add a register's value to a field of the RTP stream's map entry. They overwrite
// the register R0.
func add(field int16, value asm.Register, size asm.Size) code {
	return code{asm.LoadMem(asm.R0, regSlot, field, size), asm.Add.Reg(asm.R0, value), asm.StoreMem(regSlot, field, asm.R0, size)}
}
