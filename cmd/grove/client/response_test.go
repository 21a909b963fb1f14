package client

import (
	"strings"
	"testing"
)

func TestBodyAboveTheLimitIsRefusedAndNotCut(t *testing.T) {
	text := strings.Repeat("x", 1<<20)
	if body, err := readUpTo(strings.NewReader(text), 1<<20); err != nil || len(body) != len(text) {
		t.Errorf("got %d bytes, %v, want all", len(body), err)
	}
	if _, err := readUpTo(strings.NewReader(text+"x"), 1<<20); err == nil || !strings.Contains(err.Error(), "1 MiB") {
		t.Errorf("got %v, want an error that names the limit", err)
	}
}
