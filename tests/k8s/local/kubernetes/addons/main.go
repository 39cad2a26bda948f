// What a cluster needs beside Kubernetes, as small parts of our own. The program runs the part by whose name it is called.
package main

import (
	"log"
	"os"
	"path/filepath"
)

var parts = map[string]func([]string) error{"netpol": netpol, "dns": dns, "metrics": metrics}

func main() {
	run := parts[filepath.Base(os.Args[0])]
	if run == nil {
		log.Fatal("call this program by the name netpol, dns or metrics")
	}
	if err := run(os.Args); err != nil {
		log.Fatal(err)
	}
}
