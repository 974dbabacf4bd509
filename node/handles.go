package node

import (
	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/replica"
)

// handles holds the parts of a node that callers may inspect at any time, even while it starts.
type handles struct {
	mu       task.Mutex
	addrs    []string
	budgets  []*conn.Budget // request memory of the broker and controller listeners
	replicas *replica.Manager

	backup task.Published[recordBackup]
}

func (h *handles) setAddrs(addrs []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.addrs = addrs
}

func (h *handles) addBudgets(budgets ...*conn.Budget) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.budgets = append(h.budgets, budgets...)
}

func (h *handles) setReplicas(m *replica.Manager) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.replicas = m
}

// Addr returns the "host:port" of the first listener, or "" before it is bound.
func (n *Node) Addr() string {
	if a := n.Addrs(); len(a) > 0 {
		return a[0]
	}
	return ""
}

// Addrs returns the bound addresses of the listeners, in configuration order.
func (n *Node) Addrs() []string {
	n.handles.mu.Lock()
	defer n.handles.mu.Unlock()
	return n.handles.addrs
}

// Replicas lists the partitions that the node hosts, for inspection.
func (n *Node) Replicas() []*replica.Partition {
	n.handles.mu.Lock()
	m := n.handles.replicas
	n.handles.mu.Unlock()
	if m == nil {
		return nil
	}
	return m.Partitions()
}

// FrameBytes returns the memory that requests currently hold. It is zero without connections.
func (n *Node) FrameBytes() int64 {
	n.handles.mu.Lock()
	budgets := n.handles.budgets
	n.handles.mu.Unlock()
	sum := int64(0)
	for _, b := range budgets {
		bytes, _ := b.Used()
		sum += bytes
	}
	return sum
}
