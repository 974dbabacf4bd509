package gunzip

import "math/bits"

const (
	maxCodeBits = 15
	// literalBits and distanceBits are the longest codewords that one lookup decodes. Longer ones are rare.
	literalBits  = 11
	distanceBits = 9

	endOfBlock = 256
)

// entry is the meaning of a codeword. Bits 0 to 5 hold the length of the codeword together with its extra bits,
// bits 8 to 11 the length of the codeword alone, and bits 16 to 31 the value to which the extra bits are added.
// An entry without a flag is invalid.
type entry uint32

const (
	isLiteral entry = 1 << (12 + iota)
	isMatch         // a length or a distance
	isEnd           // the end of the block
	isLong          // the beginning of a codeword that is too long for the table
)

func (e entry) totalBits() uint { return uint(e & 63) }

func (e entry) base() int { return int(e >> 16) }

// withLength returns the entry of a symbol whose codeword has n bits.
func (e entry) withLength(n int) entry { return e + entry(n<<8+n) }

// value returns the length or distance, given the input from the codeword on.
func (e entry) value(in uint64) int { return e.base() + int(in&(1<<e.totalBits()-1)>>(e>>8&15)) }

// literalMeanings and distanceMeanings hold an entry for each symbol, without its codeword (RFC 1951, 3.2.5).
var literalMeanings, distanceMeanings = meanings()

func meanings() (literals [288]entry, distances [32]entry) {
	for symbol := range entry(endOfBlock) {
		literals[symbol] = symbol<<16 | isLiteral
	}
	literals[endOfBlock] = isEnd
	for i, base := 0, entry(3); i < 28; i++ {
		extra := entry(max(i/4-1, 0))
		literals[endOfBlock+1+i] = base<<16 | isMatch | extra
		base += 1 << extra
	}
	literals[literalSymbols-1] = 258<<16 | isMatch
	for i, base := 0, entry(1); i < distanceSymbols; i++ {
		extra := entry(max(i/2-1, 0))
		distances[i] = base<<16 | isMatch | extra
		base += 1 << extra
	}
	return literals, distances
}

// table decodes a canonical Huffman code.
type table struct {
	// entries is indexed by the next bits of the input.
	entries [1 << literalBits]entry
	// sorted holds the entries in the order of their codewords, and counts the number of codewords of each length.
	sorted [288]entry
	counts [maxCodeBits + 1]uint16
}

// build fills the first 1<<width entries from the length of each symbol's codeword. It reports whether the code is
// complete, or is one of the two incomplete codes that encoders write: no codeword, or a single one of one bit.
func (t *table) build(lengths []uint8, meanings []entry, width int) bool {
	t.counts = [maxCodeBits + 1]uint16{}
	for _, n := range lengths {
		t.counts[n&maxCodeBits]++
	}
	var starts [maxCodeBits + 1]int
	used := 0
	space := 0
	for n := 1; n <= maxCodeBits; n++ {
		starts[n] = used
		used += int(t.counts[n])
		space = 2*space + int(t.counts[n])
	}
	if space != 1<<maxCodeBits && (used > 1 || used != int(t.counts[1])) {
		return false
	}
	for symbol, n := range lengths {
		n &= maxCodeBits
		if n > 0 {
			t.sorted[starts[n]] = meanings[symbol].withLength(int(n))
			starts[n]++
		}
	}
	// The table grows by one bit at a time. A shorter codeword matches whatever that bit is, so the table is doubled.
	sorted := t.sorted[:]
	code := uint16(0)
	t.entries[0] = isLong
	for n := 1; n <= width; n++ {
		copy(t.entries[1<<(n-1):1<<n], t.entries[:])
		code <<= 1
		for _, e := range sorted[:t.counts[n]] {
			t.entries[bits.Reverse16(code)>>(16-n)] = e
			code++
		}
		sorted = sorted[t.counts[n]:]
	}
	return true
}

// long decodes the codeword at the start of the input bit by bit. It returns an invalid entry if there is none.
func (t *table) long(in uint64) entry {
	code := 0
	first := 0 // the lowest codeword of the current length
	index := 0 // the place of first in sorted
	for _, count := range t.counts[1:] {
		code = code<<1 | int(in&1)
		in = in >> 1
		if code-first < int(count) {
			return t.sorted[index+code-first]
		}
		first = (first + int(count)) << 1
		index += int(count)
	}
	return 0
}
