package ui

import (
	"slices"
	"testing"
)

func TestDoubleClickIssuesOneSecret(t *testing.T) {
	t.Parallel()
	s, holder := startServerWithHolder(t)
	b := s.browse(holder)
	for _, path := range []string{"/ui/new-token", "/ui/credentials/new?kind=secret-id&mount=auth/robots/&role=deploy"} {
		b.open(path)
		sent := evaluate[[]bool](b, `[1, 2].map(() => document.querySelector("main form").dispatchEvent(new Event("submit", { cancelable: true })))`)
		if want := []bool{true, false}; !slices.Equal(sent, want) {
			t.Errorf("%s: got the submissions %v, want %v", path, sent, want)
		}
	}
}
