// Package cleanup applies retention and compaction to a log, which it sees as a [logview.Log]. It reads the
// segments and writes their replacements. Package policy decides what is removed.
package cleanup
