// Command freeport finds six consecutive free loopback ports, as a cluster of three nodes needs, and prints
// the first.
package main

import (
	"fmt"
	"log"

	"seedlog/cmd/port"
)

func main() {
	first, err := port.Free(6)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(first)
}
