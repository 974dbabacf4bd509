package jsonschema

import "strconv"

func (c *comparison) coversArrays(r *node, w written) problems {
	count := w.span(itemCount)
	found := coversSpan(r.itemCount, count, "Items")
	if r.uniqueItems && count.max > 1 && !w.has(func(n *node) bool { return n.uniqueItems }) {
		found.add(problem("the reader has uniqueItems, but the writer allows equal items: remove it"))
	}
	tuple := len(r.prefixItems)
	for _, n := range w.nodes {
		tuple = max(tuple, len(n.prefixItems))
	}
	for i := 0; i < min(tuple, count.max) && c.spend(2); i++ {
		found.add(c.below("/"+strconv.Itoa(i), c.coversItem(r, w, i)))
	}
	if tuple < count.max {
		found.add(c.below("/*", c.coversItem(r, w, tuple)))
	}
	if r.contains != nil && !w.has(func(n *node) bool { return c.impliesContains(r, n) }) {
		found.add(undecidedFor(`"contains"`))
	}
	if !r.unevaluatedItems.allowsAll() {
		found.add(undecidedFor("unevaluatedItems"))
	}
	return found
}

// itemCount allows for the end of a closed tuple.
func itemCount(n *node) span {
	if n.items.allowsNothing() {
		return span{n.itemCount.min, min(n.itemCount.max, len(n.prefixItems))}
	}
	return n.itemCount
}

func (c *comparison) coversItem(r *node, w written, i int) problems {
	items := c.part(w, func(n *node) *node { return n.item(i) })
	found := c.covers(r.item(i), items)
	switch {
	case len(found) == 0:
	case r.item(i).allowsNothing():
		return problem("the writer allows an item here, but the reader's array ends before it: keep the item, or allow additional items")
	case len(items.nodes) == 0 && i < len(r.prefixItems):
		return problem("the reader constrains this position, where the writer allows any value: let the item allow any value")
	}
	return found
}

func (c *comparison) impliesContains(r, n *node) bool {
	switch {
	case n.contains == nil || len(coversSpan(r.containsFit, n.containsFit, "Contains")) > 0:
		return false
	case r.containsFit.max != anyCount.max:
		return c.equal(r.contains, n.contains) // With a wider subschema, too many items could fit.
	}
	return len(c.covers(r.contains, c.narrow(anyValue, n.contains))) == 0
}
