// Command drawn is a small program from which the tests of package mutant draw every mutant.
package main

import (
	"fmt"
	"sync"

	"seedlog/sim/mutantswitch"
)

var mu sync.Mutex

func sum(err error, list ...int) (total int) {
	mu.Lock()
	defer mu.Unlock()
	if len(list) > 100 {
		panic("too long")
	}
	if err != nil {
		return -1
	}
	for _, n := range list {
		if n > 1 && n <= 4 {
			total += n
		}
	}
	return total
}

func main() {
	total := sum(nil, 1, 2, 4, 8)
	fmt.Println(total, mutantswitch.Ran())
}
