package conn

import (
	"slices"

	"seedlog/clock/task"
)

const (
	// unreadMax limits the total memory of the responses that clients have not read yet. It counts only responses
	// larger than bufferKept, and excludes the parts that are sent straight from files.
	unreadMax = 256 << 20
	// handshakesMax limits the memory of partly received SASL messages larger than smallMax.
	handshakesMax = 64 << 20
)

// holders limits memory that a client can pin for as long as it likes, such as a response that it does not
// read. Making other clients wait for such memory could block them forever. So when the limit is exceeded,
// holders picks the owner ([OwnerOf]) with the most bytes, and closes the connection of that owner's oldest
// holding.
type holders struct {
	what  string
	mu    task.Mutex
	limit int
	bytes int
	list  []holding // oldest first
}

type holding struct {
	reply *Reply // the unread response; nil for a partial SASL message, which conn alone identifies
	conn  *Conn
	owner string
	bytes int
}

func (h *holders) init(rt task.Runtime, what string, limit int) {
	h.what = what
	h.limit = limit
	h.mu.Init(rt, "conn.holders")
}

// add records memory that a connection holds. While the total exceeds the limit, it evicts earlier holdings
// and closes their connections. It never evicts the new holding.
func (h *holders) add(added holding) {
	var evicted []holding
	h.mu.Lock()
	h.bytes += added.bytes
	for h.bytes > h.limit && len(h.list) > 0 {
		i := h.victim(added)
		h.bytes -= h.list[i].bytes
		evicted = append(evicted, h.list[i])
		h.list = slices.Delete(h.list, i, i+1)
	}
	h.list = append(h.list, added)
	h.mu.Unlock()
	for _, e := range evicted {
		e.conn.shut(refuse("%s holds %d bytes of a shared limit of %d, and another client needs the memory", h.what, e.bytes, h.limit))
	}
}

// victim returns the index in h.list of the holding to evict: the oldest one of the owner with the most bytes.
// The holding passed in is not in the list yet, but counts towards its owner's bytes.
func (h *holders) victim(added holding) int {
	byOwner := map[string]int{added.owner: added.bytes}
	for _, held := range h.list {
		byOwner[held.owner] += held.bytes
	}
	victim := 0
	for i, held := range h.list {
		if byOwner[held.owner] > byOwner[h.list[victim].owner] {
			victim = i
		}
	}
	return victim
}

// remove deletes the holding for reply r on connection c. It does nothing if that holding was already evicted.
func (h *holders) remove(c *Conn, r *Reply) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, held := range slices.Backward(h.list) { // search from the end: most clients read promptly, so their holdings are among the newest
		if held.conn == c && held.reply == r {
			h.bytes -= held.bytes
			h.list = slices.Delete(h.list, i, i+1)
			return
		}
	}
}
