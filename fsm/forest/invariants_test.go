package forest

import (
	"hash/maphash"
	"strings"
	"testing"
)

// TestCheckDetectsDamage checks that Check names the damaged part of a forest.
func TestCheckDetectsDamage(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(g *testForest){
		"hashes: token ": func(g *testForest) { // missing in the index
			r := g.ref("c")
			g.index.byHash.remove(maphash.Bytes(g.index.seed, g.nodes.detail(r).hash[:]), uint32(r))
		},
		"hashes: 6 tokens, 7 hashes": func(g *testForest) { // indexed twice
			r := g.ref("c")
			g.index.byHash.add(maphash.Bytes(g.index.seed, g.nodes.detail(r).hash[:]), uint32(r))
		},
		"hashes: 7 items, counted 6": func(g *testForest) { // indexed twice, counted once
			r := g.ref("c")
			g.index.byHash.add(maphash.Bytes(g.index.seed, g.nodes.detail(r).hash[:]), uint32(r))
			g.index.byHash.count--
		},
		"accessors: token ": func(g *testForest) { // duplicate accessor
			c, d := g.nodes.mutableDetail(g.ref("c")), g.nodes.detail(g.ref("d"))
			c.accessor = d.accessor
		},
		"accessors: 7 items, counted 6": func(g *testForest) {
			r := g.ref("c")
			g.index.byAccessor.add(g.index.accessorHash(r), uint32(r))
			g.index.byAccessor.count--
		},
		"memory: nodes and details":              func(g *testForest) { allocItem(&g.nodes.details) },
		"trees: token ":                          func(g *testForest) { g.nodes.mutable(g.ref("c")).parent = g.ref("a") },
		"paths: path ":                           func(g *testForest) { g.paths.at(g.nodes.get(g.ref("x")).path).active++ },
		"deadlines: 1 tokens have a deadline":    func(g *testForest) { g.nodes.mutable(g.ref("x")).deadline = 7 },
		"creation numbers: two tokens have":      func(g *testForest) { g.nodes.mutable(g.ref("x")).seq = g.nodes.get(g.ref("a")).seq },
		"properties: ":                           func(g *testForest) { g.properties.at(g.nodes.get(g.ref("x")).properties).tokens++ },
		"reclaim queue: 0 elements, of 1 that w": func(g *testForest) { g.nodes.mutable(g.ref("d")).state = Revoking },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newTestForest(t, family...)
			if err := g.Check(); err != nil {
				t.Fatalf("a sound forest: %v", err)
			}
			damage(g)
			found := false
			var all []string
			for _, check := range g.Checks() {
				if err := check(); err != nil {
					all = append(all, err.Error())
					found = found || strings.HasPrefix(err.Error(), name)
				}
			}
			if !found {
				t.Errorf("found %q", all)
			}
		})
	}
}
