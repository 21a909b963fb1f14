package forest

import (
	"hash/maphash"
	"strings"
	"testing"
)

func TestCheckIndexesNamesTheDamagedIndex(t *testing.T) {
	t.Parallel()
	for index, damage := range map[string]func(g *testForest, r Ref){
		"hash": func(g *testForest, r Ref) {
			g.index.byHash.remove(maphash.Bytes(g.index.seed, g.nodes.detail(r).hash[:]), uint32(r))
		},
		"accessor": func(g *testForest, r Ref) { g.index.byAccessor.remove(g.index.accessorHash(r), uint32(r)) },
		"parent":   func(g *testForest, r Ref) { g.nodes.mutableDetail(g.nodes.get(r).parent).links.child = 0 },
		"path":     func(g *testForest, r Ref) { g.paths.at(g.nodes.get(r).path).first = 0 },
		"deadline": func(g *testForest, r Ref) { g.nodes.mutable(r).deadline = 7 },
	} {
		t.Run(index, func(t *testing.T) {
			t.Parallel()
			g := newTestForest(t, family...)
			if next, err := g.CheckIndexes(0); next != 0 || err != nil {
				t.Fatalf("got %d, %v for a small, sound forest, want one step without an error", next, err)
			}
			damage(g, g.ref("c"))
			if _, err := g.CheckIndexes(0); err == nil || !strings.HasSuffix(err.Error(), "by its "+index) {
				t.Errorf("got %v, want an error about the %s", err, index)
			}
		})
	}
}
