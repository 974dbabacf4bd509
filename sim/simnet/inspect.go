package simnet

// EachLink calls fn for every link that was ever used, in a fixed order. state is "healed" while
// it delivers, or "clogged" or "cut".
func (n *Net) EachLink(fn func(from, to, state string)) {
	for _, l := range n.linkList {
		fn(l.from, l.to, [...]string{flowing: "healed", clogged: "clogged", cut: "cut"}[l.block])
	}
}
