// Command freeport prints the first of six free loopback ports, which a cluster of three nodes needs.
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
