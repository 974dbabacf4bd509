package simnet

// EachLink calls fn for every link that was ever used, in a fixed order. The state is "healed" if the link
// delivers data, "clogged" if it holds data back, and "cut" if it drops data.
func (n *Net) EachLink(fn func(from, to, state string)) {
	for _, l := range n.linkList {
		fn(l.from, l.to, [...]string{flowing: "healed", clogged: "clogged", cut: "cut"}[l.block])
	}
}
