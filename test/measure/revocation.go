package main

import (
	"context"
	"fmt"
	"strconv"
)

// measureRevocation revokes a wide and a deep tree on three nodes.
func measureRevocation(ctx context.Context, l *lab) (*table, error) {
	c, err := l.startCluster(ctx, l.grove, 3)
	if err != nil {
		return nil, err
	}
	t := &table{
		header:  []string{"revoked token", "revocation", "longest lookup of other clients"},
		caption: "Each row is one revocation.",
	}
	for _, tree := range []struct {
		name, flag string
		size       int
	}{
		{"the parent of %s tokens", "-children=", l.size / 20},
		{"the top of a chain of %s tokens", "-depth=", l.size / 200},
	} {
		r, err := l.bench(ctx, targetOf(c), "tree", tree.flag+strconv.Itoa(tree.size))
		if err != nil {
			return nil, err
		}
		t.add(fmt.Sprintf(tree.name, count(tree.size)), millis(r.Tree.RevokeMillis), millis(r.Latency.Max))
	}
	return t, nil
}
