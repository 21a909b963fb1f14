// Command releaseduse prints a Go file that uses everything that some packages of a release offer to
// other programs: their exported names, and the fields and methods of every type of the module that
// these names lead to. A later tree is compatible if it compiles the file. scripts/released-names
// runs both steps.
//
//	releaseduse FOLDER PACKAGE...
//
// A type may move behind an alias, a method may move to an embedded field, and a struct may get new
// fields. As in Go's own promise, struct literals without keys are not covered.
package main

import (
	"fmt"
	"log"
	"os"
)

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: releaseduse FOLDER PACKAGE...")
	}
	r, err := loadRelease(os.Args[1], os.Args[2:]...)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Print(generate(r))
}
