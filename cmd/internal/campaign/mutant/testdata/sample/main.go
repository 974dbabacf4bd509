// Command sample is a small program to which the tests of package mutant apply their patches.
package main

import (
	"fmt"

	"seedlog/sim/mutantswitch"
)

const limit = 3

type counter struct{ n int }

func (c *counter) add(_ bool, more ...int) {
	c.n += len(more)
}

func sum[N int | int64](list []N) (total N, err error) {
	defer func() { total *= 10 }()
next:
	for _, n := range list {
		if n > limit {
			continue next
		}
		total += n
	}
	return
}

func unused() int {
	return 1
}

func main() {
	var c counter
	c.add(true, 1, 2)
	total, _ := sum([]int{1, 2, 4})
	fmt.Println(c.n, total, mutantswitch.Ran())
}
