package gunzip

import "encoding/binary"

const (
	literalSymbols  = 286
	distanceSymbols = 30
)

// lengthOrder is the order in which a block header lists the code for code lengths (RFC 1951, 3.2.7).
var lengthOrder = [19]uint8{16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15}

func (d *Decoder) readBlockHeader() phase {
	d.in.fill()
	d.final = d.in.take(1) == 1
	switch d.in.take(2) {
	case 0:
		return d.readStoredHeader()
	case 1:
		d.useFixedCodes()
		return symbols
	case 2:
		if d.readCodes() {
			return symbols
		}
	}
	return unusual
}

func (d *Decoder) readStoredHeader() phase {
	at := d.in.consumed()
	header := word(d.in.src, at)
	d.in = bitReader{src: d.in.src, at: at + 4}
	d.stored = int(uint16(header))
	if uint16(header) != ^uint16(header>>16) || d.in.at+d.stored > len(d.in.src) {
		return unusual
	}
	return storedBytes
}

// useFixedCodes builds the codes of RFC 1951, 3.2.6.
func (d *Decoder) useFixedCodes() {
	if d.fixed {
		return
	}
	var lengths [288 + 32]uint8
	at := 0
	for _, run := range [...]struct{ end, length int }{{144, 8}, {256, 9}, {280, 7}, {288, 8}, {len(lengths), 5}} {
		for ; at < run.end; at++ {
			lengths[at] = uint8(run.length)
		}
	}
	d.fixed = d.literals.build(lengths[:288], literalMeanings[:], literalBits) && d.distances.build(lengths[288:], distanceMeanings[:], distanceBits)
}

// readCodes reads the codes of a dynamic block (RFC 1951, 3.2.7), and reports whether they are usual.
func (d *Decoder) readCodes() bool {
	in := &d.in
	literals := 257 + in.take(5)
	distances := 1 + in.take(5)
	listed := 4 + in.take(4)
	var lengthCode [len(lengthOrder)]uint8
	for _, symbol := range lengthOrder[:listed] {
		in.fill()
		lengthCode[symbol] = uint8(in.take(3))
	}
	const lengthBits = 7
	d.fixed = false
	// The table of distances is free until the lengths are known. A literal's meaning is its symbol.
	if literals > literalSymbols || distances > distanceSymbols || !d.distances.build(lengthCode[:], literalMeanings[:], lengthBits) {
		return false
	}
	var all [literalSymbols + distanceSymbols]uint8
	lengths := all[:literals+distances]
	for at := 0; at < len(lengths); {
		in.fill()
		e := d.distances.entries[in.bits&(1<<lengthBits-1)]
		if e&isLiteral == 0 {
			return false
		}
		in.take(e.totalBits())
		length := uint8(0)
		times := 1
		switch symbol := e.base(); {
		case symbol < 16:
			length = uint8(symbol)
		case symbol == 16 && at == 0:
			return false
		case symbol == 16:
			length = lengths[at-1]
			times = 3 + in.take(2)
		case symbol == 17:
			times = 3 + in.take(3)
		default:
			times = 11 + in.take(7)
		}
		if at+times > len(lengths) {
			return false
		}
		for ; times > 0; times, at = times-1, at+1 {
			lengths[at] = length
		}
	}
	return lengths[endOfBlock] > 0 &&
		d.literals.build(lengths[:literals], literalMeanings[:], literalBits) && d.distances.build(lengths[literals:], distanceMeanings[:], distanceBits)
}

// decodeSymbols decodes a block until it ends or the buffer is full. Most of the decoder's time is spent here, so
// the state is held in local variables.
func (d *Decoder) decodeSymbols() phase {
	const mask, literalMask, distanceMask = bufferBytes - 1, 1<<literalBits - 1, 1<<distanceBits - 1
	src := d.in.src
	at := d.in.at
	bits := d.in.bits
	count := d.in.count
	end := d.end
	next := symbols
	for end < fullAt {
		// As bitReader.fill. The 56 bits suffice for four short literals, or for a length and a distance.
		bits |= word(src, at) << (count & 63)
		at += int(63-count) >> 3
		count |= 56

		e := d.literals.entries[bits&literalMask]
		if e&isLiteral != 0 {
			for {
				d.out[end&mask] = byte(e.base())
				end++
				bits = bits >> e.totalBits()
				count -= e.totalBits()
				e = d.literals.entries[bits&literalMask]
				if e&isLiteral == 0 || count < literalBits {
					break
				}
			}
			continue
		}
		if e&isMatch == 0 {
			if e&isLong != 0 {
				e = d.literals.long(bits)
			}
			if e&isMatch == 0 {
				bits = bits >> e.totalBits()
				count -= e.totalBits()
				if e&isLiteral != 0 {
					d.out[end&mask] = byte(e.base())
					end++
					continue
				}
				next = unusual
				if e&isEnd != 0 {
					next = d.afterBlock()
				}
				break
			}
		}
		length := e.value(bits)
		bits = bits >> e.totalBits()
		count -= e.totalBits()

		e = d.distances.entries[bits&distanceMask]
		if e&isLong != 0 {
			e = d.distances.long(bits)
		}
		from := end - e.value(bits)
		bits = bits >> e.totalBits()
		count -= e.totalBits()
		if from < 0 || e&isMatch == 0 {
			next = unusual
			break
		}

		to := end
		end += length
		if to-from < 8 {
			for ; to < end; from, to = from+1, to+1 {
				d.out[to&mask] = d.out[from&mask]
			}
			continue
		}
		for ; to < end; from, to = from+24, to+24 {
			dst, src := (*[24]byte)(d.out[to&mask:]), (*[24]byte)(d.out[from&mask:])
			binary.LittleEndian.PutUint64(dst[0:], binary.LittleEndian.Uint64(src[0:]))
			binary.LittleEndian.PutUint64(dst[8:], binary.LittleEndian.Uint64(src[8:]))
			binary.LittleEndian.PutUint64(dst[16:], binary.LittleEndian.Uint64(src[16:]))
		}
	}
	d.in.at = at
	d.in.bits = bits
	d.in.count = count
	d.end = end
	return next
}
