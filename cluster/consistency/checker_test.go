package consistency

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/fsm"
)

func TestCopiesAreNoWitnesses(t *testing.T) {
	// Each letter is the hash of a voter. A capital is a copied state, and a dash does not answer.
	for voters, want := range map[string]string{
		"aab": "a", "aa-": "a", "aaB": "a", "aAA": "a", "AAA": "a", "A": "a", "aaaBb": "a",
		"aAb": "", "aA-": "", "AAb": "", "aAAbb": "", "aaAbb": "", "ab-": "",
	} {
		var nodes []fsm.NodeCheck
		var copied []bool
		for _, v := range voters {
			nodes = append(nodes, fsm.NodeCheck{Hash: strings.Trim(strings.ToLower(string(v)), "-")})
			copied = append(copied, 'A' <= v && v <= 'Z')
		}
		if got := compareHashes(nodes, make([]raft.Server, len(nodes)), copied); got != want {
			t.Errorf("%s: got the majority %q, want %q", voters, got, want)
		}
	}
}
