package conn

import (
	"slices"

	"seedlog/clock/task"
)

// unreadMax is how much memory the large answers of all connections may hold, in bytes.
const unreadMax = 256 << 20

// unread bounds the memory of answers that are given and have not left. It cannot be reserved
// beforehand, as that of frames is: a few bytes may ask for megabytes. Nor does anybody wait for
// it, or clients that never read would stop those that do. The oldest answer goes instead, with
// its connection.
//
// Answers of up to bufferKept bytes are not counted, and file ranges take no memory.
type unread struct {
	mu      task.Mutex
	limit   int
	bytes   int
	answers []unreadAnswer // oldest first
}

type unreadAnswer struct {
	reply *Reply
	conn  *Conn
	bytes int
}

// add counts an answer, and closes connections until there is room for it or it is alone.
func (u *unread) add(r *Reply, bytes int) {
	u.mu.Lock()
	n := 0
	for u.bytes += bytes; u.bytes > u.limit && n < len(u.answers); n++ {
		u.bytes -= u.answers[n].bytes
	}
	oldest := slices.Clone(u.answers[:n])
	u.answers = append(slices.Delete(u.answers, 0, n), unreadAnswer{r, r.req.Conn, bytes})
	u.mu.Unlock()
	for _, a := range oldest {
		a.conn.shut(refuse("an unread answer holds %d bytes, and is the oldest of those that may hold %d together", a.bytes, u.limit))
	}
}

// remove forgets an answer that has left, or never will.
func (u *unread) remove(r *Reply) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for i, a := range slices.Backward(u.answers) { // who reads is among the newest
		if a.reply == r {
			u.bytes -= a.bytes
			u.answers = slices.Delete(u.answers, i, i+1)
			return
		}
	}
}
