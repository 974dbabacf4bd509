// Package record encodes and decodes records: batches of magic 2, the older message sets of magic 0 and 1
// (read only), control records, CRC-32C and the four codecs.
//
// It uses no clock, lock or file. It checks every length against the available bytes, never panics on bad
// input, and decompresses one window at a time. [ValidateProduce] checks a producer's batch once, before it is
// written unchanged. Readers of stored data rely on the CRC.
//
// A batch has this big-endian layout. The CRC-32C covers only the fields after the CRC field, so a leader can
// set the base offset and leader epoch without recomputing the CRC:
//
//	offset  size  field
//	     0     8  base offset
//	     8     4  length of all that follows this field (size - 12)
//	    12     4  partition leader epoch
//	    16     1  magic (2; at this place in every version)
//	    17     4  CRC-32C of [21, end)
//	    21     2  attributes: codec 0-2, timestamp type 3, transactional 4, control 5,
//	              delete horizon 6
//	    23     4  last offset delta
//	    27     8  base timestamp (the delete horizon, if bit 6 is set)
//	    35     8  max timestamp (the append time, if bit 3 is set)
//	    43     8  producer id (-1: none)
//	    51     2  producer epoch
//	    53     4  base sequence
//	    57     4  count of records
//	    61     …  the records, compressed together if a codec is set
//
// A record has this layout. Varints are zigzag-encoded, and a length of -1 means null:
//
//	varint length of what follows · int8 attributes · varlong timestamp delta ·
//	varint offset delta · varint key length · key · varint value length · value ·
//	varint count of headers · { varint length · key · varint length · value }
//
// docs/formats/record-batch.md also describes the older formats.
package record
