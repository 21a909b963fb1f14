package embedding_test

import (
	"os"
	"strings"
	"testing"
)

func TestPageShowsTheExample(t *testing.T) {
	source, err := os.ReadFile("example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../docs/embedding.md")
	if err != nil {
		t.Fatal(err)
	}
	want := strings.NewReplacer("package embedding_test", "package main", "func Example()", "func main()").Replace(string(source))
	if !strings.Contains(string(page), "```go\n"+want+"```") {
		t.Errorf("docs/embedding.md does not have this program:\n%s", want)
	}
}
