package main

import "slices"

// shrink removes steps and optional parts from q for as long as the result still fails. fails returns the steps
// up to the failing one, or nil.
//
// Rapid's own shrinker edits the random bits behind a value, and needs thousands of attempts. Here each attempt
// creates and deletes topics on two brokers.
func shrink(q sequence, fails func(sequence) sequence) sequence {
	for size := max(1, len(q)/2); size > 1; size /= 2 {
		q = removeSteps(q, size, fails)
	}
	for before := ""; before != q.String(); {
		before = q.String()
		q = removeOptionalParts(removeSteps(q, 1, fails), fails)
	}
	return q
}

// removeSteps tries to remove each run of size steps, from the end to the start. It keeps the last step.
func removeSteps(q sequence, size int, fails func(sequence) sequence) sequence {
	for end := len(q) - 1; end > 0; end = min(end-size, len(q)-1) {
		if smaller := fails(slices.Concat(q[:max(0, end-size)], q[end:])); smaller != nil {
			q = smaller
		}
	}
	return q
}

func removeOptionalParts(q sequence, fails func(sequence) sequence) sequence {
	for i := 0; i < len(q); i++ {
		for at := 0; i < len(q) && at < len(q[i].body); at++ {
			if q[i].body[at] != '<' {
				continue
			}
			candidate := slices.Clone(q)
			candidate[i].body = q[i].body[:at] + " " + afterOptionalPart(q[i].body[at:])
			if smaller := fails(candidate); smaller != nil {
				q = smaller
			}
		}
	}
	return q
}

// afterOptionalPart returns the text after the > that matches the < at the start of text.
func afterOptionalPart(text string) string {
	depth := 0
	for i, c := range text {
		switch c {
		case '<':
			depth++
		case '>':
			depth--
		}
		if depth == 0 {
			return text[i+1:]
		}
	}
	return ""
}
