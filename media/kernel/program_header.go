package kernel

import (
	"fmt"
	"slices"

	"github.com/cilium/ebpf/asm"
)

// This file checks the optional parts of an RTP packet: the CSRCs, the header extension and the padding. The program
// forwards them unchanged, but leaves a packet to user space unless it is sure that user space would accept it.

// Bits in the first byte of the RTP header (RFC 3550 section 5.1).
const (
	paddingBit   = 0x20
	extensionBit = 0x10
	csrcCount    = 0x0f
)

// The profiles of header extensions that consist of elements (RFC 8285 sections 4.2 and 4.3).
const (
	oneByteProfile = 0xbede
	twoByteProfile = 0x1000
)

// maxElements is the number of elements and padding bytes in a header extension that the program checks. A packet with
// more is left to user space.
const maxElements = 24

// Registers that hold offsets in the frame, until acquire and expect give them their usual meaning.
const (
	regAt  = regNow  // the next byte to check
	regEnd = regStep // the end of the RTP header
)

// Offsets of temporary values on the stack.
const (
	stackPeek    = stackHeaderSize - 8 // the bytes that peek has read
	stackProfile = stackPeek - 8
)

// optionalParts returns the eBPF code that checks that the optional parts fit into the packet, and stores the size of
// the whole RTP header on the stack.
func optionalParts(ip family) code {
	start := int32(ethernetSize + ip.size + udpSize)
	padding, done := ip.name+" padding", ip.name+" header size"
	return slices.Concat(
		clearStack(stackPeek, stackPeek+8),
		code{
			asm.LoadMem(asm.R0, regStack, stackRTP, asm.Byte),
			asm.Mov.Reg(regEnd, asm.R0),
			asm.And.Imm(regEnd, csrcCount),
			asm.LSh.Imm(regEnd, 2),
			asm.Add.Imm(regEnd, start+rtpSize),
			asm.And.Imm(asm.R0, extensionBit),
			asm.JEq.Imm(asm.R0, 0, padding),
		},
		extension(ip, padding),
		code{
			asm.LoadMem(regAt, regPacket, packetLength, asm.Word).WithSymbol(padding),
			asm.JGT.Reg(regEnd, regAt, labelPass),
			asm.LoadMem(asm.R0, regStack, stackRTP, asm.Byte),
			asm.And.Imm(asm.R0, paddingBit),
			asm.JEq.Imm(asm.R0, 0, done),
			asm.Sub.Imm(regAt, 1),
		},
		peek(1),
		code{
			asm.LoadMem(asm.R0, regStack, stackPeek, asm.Byte), // the last byte counts the padding, including itself
			asm.JEq.Imm(asm.R0, 0, labelPass),
			asm.Add.Reg(asm.R0, regEnd),
			asm.Add.Imm(regAt, 1),
			asm.JGT.Reg(asm.R0, regAt, labelPass),
			asm.Sub.Imm(regEnd, start).WithSymbol(done),
			asm.StoreMem(regStack, stackHeaderSize, regEnd, asm.DWord),
		},
	)
}

// extension returns the eBPF code that moves regEnd past the header extension (RFC 3550 section 5.3.1), checks that
// the elements end exactly there, and continues at the label done, which must follow it.
func extension(ip family, done string) code {
	element := func(n int) string { return fmt.Sprint(ip.name, " element ", n) }
	c := slices.Concat(
		code{asm.Mov.Reg(regAt, regEnd)},
		peek(4),
		loadNetwork(regEnd, stackPeek+2, asm.Half),
		code{asm.LSh.Imm(regEnd, 2), asm.Add.Imm(regAt, 4), asm.Add.Reg(regEnd, regAt)},
		loadNetwork(asm.R0, stackPeek, asm.Half),
		code{
			asm.StoreMem(regStack, stackProfile, asm.R0, asm.DWord),
			asm.JEq.Imm(asm.R0, oneByteProfile, element(0)),
			asm.JNE.Imm(asm.R0, twoByteProfile, done),
		},
	)
	// The code is repeated for each element, because older kernels accept a loop only from a process with CAP_PERFMON.
	for n := range maxElements {
		c = append(c, skipElement(element(n), element(n+1), done)...)
	}
	return append(c, asm.JNE.Reg(regAt, regEnd, labelPass).WithSymbol(element(maxElements)))
}

// skipElement returns the eBPF code, with the given label, that moves regAt past one element or one byte of padding. It
// continues at next, which must follow it, or at done if there are no more elements.
func skipElement(label, next, done string) code {
	twoBytes := label + " of two bytes"
	return slices.Concat(
		code{asm.JEq.Reg(regAt, regEnd, done).WithSymbol(label), asm.JGT.Reg(regAt, regEnd, labelPass)},
		peek(2),
		code{
			asm.Add.Imm(regAt, 1),
			asm.LoadMem(asm.R0, regStack, stackPeek, asm.Byte),
			asm.JEq.Imm(asm.R0, 0, next), // a byte of padding
			asm.Add.Imm(regAt, 1),
			asm.LoadMem(asm.R1, regStack, stackProfile, asm.DWord),
			asm.JEq.Imm(asm.R1, twoByteProfile, twoBytes),
			asm.And.Imm(asm.R0, 0x0f), // the length of the data, less one
			asm.Add.Reg(regAt, asm.R0),
			asm.Ja.Label(next),
			asm.LoadMem(asm.R0, regStack, stackPeek+1, asm.Byte).WithSymbol(twoBytes),
			asm.Add.Reg(regAt, asm.R0),
		},
	)
}

// peek returns the eBPF code that copies n bytes at the offset regAt to the stack, or passes a shorter packet on.
func peek(n int32) code {
	return code{
		asm.Mov.Reg(asm.R1, regPacket),
		asm.Mov.Reg(asm.R2, regAt),
		asm.Mov.Reg(asm.R3, regStack),
		asm.Add.Imm(asm.R3, stackPeek),
		asm.Mov.Imm(asm.R4, n),
		asm.FnSkbLoadBytes.Call(),
		asm.JNE.Imm(asm.R0, 0, labelPass),
	}
}
