package search_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

var uniqueMeta = flag.Bool("unique-meta", false, "benchmark the slow case: no two tokens have the same metadata")

var reusedSlots = flag.Bool("reused-slots", false, "benchmark tokens whose order in memory is not that of their creation")

// millionOwnedTokens returns a machine whose root token has a million children. They belong to
// 50,000 owners in random order, and a fifth of them has the policy "ci".
func millionOwnedTokens(b *testing.B) *core.Machine {
	m, random := fsmtest.Registry.NewMachine(), rand.New(rand.NewPCG(1, 2))
	m.Meta.Version, m.Meta.At = core.ClusterVersion, token.InstantOf(time.Unix(1_800_000_000, 0))
	(&core.SetClusterVersion{Version: core.ClusterVersion}).Apply(m, nil) // starts to track uses
	root, err := m.Tokens.Forest.Insert(&token.Record{Hash: token.Hash{1}, Accessor: "root"}, 0)
	if *reusedSlots {
		shuffleFreeSlots(b, m.Tokens.Forest, random)
	}
	for i, n := range random.Perm(fsmtest.Million) {
		if err != nil {
			b.Fatal(err)
		}
		owner := fmt.Sprint("team-", n%50_000)
		meta := map[string]string{"owner": owner}
		if *uniqueMeta {
			meta["job"] = fmt.Sprint(i)
		}
		_, err = m.Tokens.Forest.Insert(&token.Record{
			Hash: fsmtest.NthHash(i), Accessor: token.Accessor(fsmtest.NthHash(i).String()[:token.AccessorLength]), Type: token.Service,
			DisplayName: owner, Meta: meta, Path: "auth/token/create",
			Policies: []string{[]string{"ci", "app", "build", "cron", "db"}[n%5], "default"},
			Created:  m.Meta.At.Add(time.Duration(i - fsmtest.Million)), Deadline: m.Meta.At.Add(time.Duration(1+n) * time.Second),
		}, root)
	}
	runtime.GC()
	return m
}

// shuffleFreeSlots creates a million tokens and removes them in random order.
func shuffleFreeSlots(b *testing.B, f *forest.Forest, random *rand.Rand) {
	for i := range fsmtest.Million {
		if _, err := f.Insert(&token.Record{Hash: fsmtest.NthHash(i), Accessor: token.Accessor(fmt.Sprint(i))}, 0); err != nil {
			b.Fatal(err)
		}
	}
	for _, i := range random.Perm(fsmtest.Million) {
		f.Revoke(f.Find(fsmtest.NthHash(i)))
	}
	f.Reclaim(fsmtest.Million)
}

// BenchmarkSearch reads the first page of 100 and counts all matches, including the freeze.
func BenchmarkSearch(b *testing.B) {
	m := millionOwnedTokens(b)
	for _, tc := range []struct {
		name, filter string
		sort         filter.Field
		descending   bool
	}{
		{"owner-policy-expiry", `meta.owner == "team-5" and "ci" in policies and expires < "24h"`, filter.Created, false},
		{"policy-expiry", `"ci" in policies and expires < "24h"`, filter.Created, false},
		{"pattern", `meta.owner matches "^team-5.*7$"`, filter.Created, false},
		{"unused", `last_used > "30d"`, filter.Created, false},
		{"orphans", `orphan == true`, filter.Created, false},
		{"children", `parent == "root"`, filter.Created, false},
		{"newest", "", filter.Created, true},
		{"by-expiry", "", filter.Expires, false},
		{"by-last-use", "", filter.LastUsed, true},
		{"by-name", "", filter.DisplayName, false},
		{"by-path", "", filter.Path, true},
		{"by-accessor", "", filter.Accessor, false},
	} {
		b.Run(tc.name, func(b *testing.B) {
			for b.Loop() {
				q := forest.Query{Filter: fsmtest.MustParseFilter(b, tc.filter), Sort: tc.sort, Descending: tc.descending, Limit: 100}
				if _, err := search.New(m.Freeze(), 0).List(q); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	b.Run("tree", func(b *testing.B) {
		for b.Loop() {
			if _, err := search.New(m.Freeze(), 0).TreeStats(search.RevocationTargets{Accessor: "root"}, 100, 1); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// BenchmarkRevokeByFilter applies the entry that revokes 200,000 tokens. Other requests wait
// meanwhile. Between a preselection and the entry, 1,000 tokens are renewed or revoked.
func BenchmarkRevokeByFilter(b *testing.B) {
	const text = `"ci" in policies`
	kind, body, err := fsmtest.Registry.EncodeCommand(&search.RevokeByFilter{Filter: text})
	if err != nil {
		b.Fatal(err)
	}
	entry := core.AppendEntry(nil, core.Entry{Groups: []core.Group{{Items: []core.Item{{Kind: kind, Body: body}}}}})
	for _, name := range []string{"preselected", "full-scan"} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				m := millionOwnedTokens(b)
				if f := m.Tokens.Forest; name == "preselected" {
					fsmtest.Preselect(b, m, &search.RevokeByFilter{Filter: text}, m.Meta.At)
					for i := 0; i < fsmtest.Million; i += 2000 {
						f.Renew(f.Find(fsmtest.NthHash(i+500)), m.Meta.At.Add(time.Hour), m.Meta.At, 0)
						f.UndoInsert(f.Find(fsmtest.NthHash(i + 1500)))
					}
				}
				b.StartTimer()
				if rs, err := m.Apply(1, entry); err != nil || rs[0].Count < fsmtest.Million/5-500 {
					b.Fatalf("results %+v, error %v, want about 200,000 matches", rs, err)
				}
			}
		})
	}
}
