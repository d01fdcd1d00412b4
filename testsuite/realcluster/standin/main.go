// Command standin runs inside the virtual machines of the suite, in the place of what they cannot have:
//
//	standin clock              a time server
//	standin cloud-controller   the cloud controller manager of cloudscale.ch
package main

import (
	"log"
	"os"
)

func main() {
	commands := map[string]func() error{"clock": startClock, "follow-clock": followClock, "cloud-controller": controlNodes}
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		log.Fatal("usage: standin clock | cloud-controller")
	}
	if err := commands[os.Args[1]](); err != nil {
		log.Fatal(err)
	}
}
