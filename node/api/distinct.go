package api

import "iter"

// firstOfEach yields the first element of list for each distinct key.
func firstOfEach[E any, K comparable](list []E, key func(E) K) iter.Seq[E] {
	return func(yield func(E) bool) {
		seen := make(map[K]bool)
		for _, e := range list {
			k := key(e)
			if !seen[k] && !yield(e) {
				return
			}
			seen[k] = true
		}
	}
}
