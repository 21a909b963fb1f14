package client

import "testing"

func TestSickNodeStaysLastWhileTheOthersPause(t *testing.T) {
	b := newBalancer(3, func(node int) bool { return node != 0 })
	b.noteLate(assignment{node: 0})
	b.probe(0)
	b.noteLate(assignment{node: 1})
	b.noteLate(assignment{node: 2})
	for range 6 {
		if a := b.assign(requestKind{}, nil); a.node == 0 {
			t.Fatal("got the node that has failed its probe, want one that is only late")
		}
	}
}
