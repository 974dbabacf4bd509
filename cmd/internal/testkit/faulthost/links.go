package faulthost

import (
	"sync"
)

// Links knows the nodes' addresses, and which nodes are isolated from the others.
type Links struct {
	nodeAt map[string]int

	mu       sync.Mutex
	isolated map[int]bool
	healed   chan struct{} // closed and replaced by Heal
	// losses counts how often each node was killed while it was isolated.
	losses map[int]int
}

// NewLinks returns Links in which no node is isolated. nodeAt maps each address to the ID of its node.
func NewLinks(nodeAt map[string]int) *Links {
	return &Links{nodeAt: nodeAt, isolated: map[int]bool{}, healed: make(chan struct{}), losses: map[int]int{}}
}

// Isolate holds back all traffic between a node and the other nodes until Heal.
func (l *Links) Isolate(id int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isolated[id] = true
}

// Isolated reports whether a node is isolated.
func (l *Links) Isolated(id int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.isolated[id]
}

// Heal ends every isolation.
func (l *Links) Heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.isolated)
	close(l.healed)
	l.healed = make(chan struct{})
}

// noteKill makes an isolated node lose the responses that it has sent. Otherwise Heal would hand a dead leader's last records
// to its followers, whose Fetch requests can wait in the leader for seconds.
func (l *Links) noteKill(id int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isolated[id] {
		l.losses[id]++
	}
}

func (l *Links) lossesOf(id int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.losses[id]
}

// blocked returns nil if the two nodes can reach each other. Otherwise it returns a channel that Heal closes.
func (l *Links) blocked(from, to int) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if from != to && (l.isolated[from] || l.isolated[to]) {
		return l.healed
	}
	return nil
}
