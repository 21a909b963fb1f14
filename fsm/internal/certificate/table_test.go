package certificate

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
)

// randomRow returns one of 600 certificates. Its size is on either side of the bounds of a page.
func randomRow(random *rand.Rand, now token.Instant) Row {
	text := func(n int) string { return strings.Repeat(fmt.Sprint(random.IntN(10)), random.IntN(n)) }
	return Row{
		Description: Description{
			Serial: fmt.Append(nil, random.IntN(300)), Issuer: fmt.Sprint("ca", random.IntN(2)), Role: text(9),
			CommonName: text(200), Names: []string{text(9), text(9)}, NotAfter: now + token.Instant(random.IntN(200))*1e10,
			Bytes: []byte(text([]int{1, 900, 900, 9000}[random.IntN(4)])),
		},
		Mount: fmt.Sprint("m", random.IntN(2)), Stored: now, Path: text(9), Accessor: token.Accessor(text(9)),
		Owner: identity.ID{15: byte(random.IntN(3))}, Lease: text(9), Account: token.Accessor(text(9)), Origin: token.Origin(text(50)),
	}
}

func TestTableAgreesWithAMap(t *testing.T) {
	for seed := range uint64(2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			var table Table
			model, tokens := map[ID]Row{}, map[ID]token.Hash{}
			frozen, frozenModel := table.View, maps.Clone(model)
			revoke := func(r Row, now token.Instant) {
				r.Listed = cmp.Or(r.Listed, now)
				model[r.ID()] = r
			}
			for step := 1; step <= 3000; step++ {
				now := token.Instant(step) * 1e9
				r, h := randomRow(random, now), token.Hash{byte(random.IntN(8))}
				switch old, exists := model[r.ID()]; {
				case step%50 == 0:
					table.EndHolder(h, now)
					table.Reclaim(now, 2*len(model))
					for id, r := range model {
						if r.NotAfter.Add(lastSecond) <= now {
							delete(model, id)
						} else if r.Holder != 0 && tokens[id] == h {
							revoke(r, now)
						}
					}
				case exists && step%2 == 0:
					table.Remove(r.ID(), now)
					delete(model, r.ID())
				case exists:
					table.Revoke(table.Find(r.ID()), now, now)
					revoke(old, now)
				case step%2 == 0:
					table.AddTied(r, h, identity.ID{})
					r.Holder = table.Find(r.ID()).Holder()
					model[r.ID()], tokens[r.ID()] = r, h
				default:
					table.Add(r)
					model[r.ID()] = r
				}
				if step%125 == 0 {
					if err := table.Check(); err != nil {
						t.Fatalf("step %d: %v", step, err)
					}
					compareWithModel(t, &table.View, model, now)
					compareWithModel(t, &frozen, frozenModel, now)
					frozen, frozenModel = table.View, maps.Clone(model)
				}
			}
		})
	}
}

// compareWithModel reads a view through each of its indexes.
func compareWithModel(t *testing.T, v *View, model map[ID]Row, now token.Instant) {
	t.Helper()
	equal := func(what string, got, want any) {
		t.Helper()
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("at %d: %s: got %.300s, want %.300s", now, what, fmt.Sprint(got), fmt.Sprint(want))
		}
	}
	idsOf := func(records func(func(*Record) bool)) (ids []ID) {
		for c := range records {
			ids = append(ids, c.ID())
		}
		return ids
	}
	var rows []Row
	var serials []string
	var tied []ID
	ids, entries := slices.Sorted(maps.Keys(model)), map[string]Entry{}
	for _, id := range ids {
		r := model[id]
		rows = append(rows, r)
		if r.Mount == "m0" && string(r.Serial) > "2" && r.NotAfter.Add(lastSecond) > now && len(serials) < 70 {
			serials = append(serials, string(r.Serial))
		}
		if r.Mount == "m0" && r.Issuer == "ca0" && r.Listed != 0 {
			entries[string(r.Serial)] = Entry{r.Listed, r.NotAfter}
		}
	}
	equal("rows", slices.Collect(v.Rows), rows)
	equal("serials", v.Serials("m0", "2", 70, now), serials)
	equal("revocation list", maps.Collect(v.List("m0", "ca0").All), entries)
	slices.SortStableFunc(ids, func(a, b ID) int { return cmp.Compare(model[a].NotAfter, model[b].NotAfter) })
	equal("order of expiry", idsOf(v.ByExpiry), ids)
	slices.SortStableFunc(ids, func(a, b ID) int { return cmp.Compare(model[a].Holder, model[b].Holder) })
	for _, id := range ids {
		if model[id].Holder != 0 && model[id].Listed == 0 {
			tied = append(tied, id)
		}
	}
	equal("ties", idsOf(v.Tied), tied)
}

// Replicas of different releases must agree on both.
func TestFootprintAndTieKeyAreFixed(t *testing.T) {
	c := pack(&Row{Description: Description{Serial: []byte("1"), NotAfter: 2, Bytes: []byte("der")}, Mount: "m", Holder: 3, Origin: "origin"})
	if got, want := fmt.Sprintf("%d %x", c.footprint(), c.tieKey()), "333 000000000000000300000000000000026d007331"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestHeapFollowsTheCertificatesThatRemain(t *testing.T) {
	const n = 4000
	for _, keptOneIn := range []int{1, 5} {
		var table Table
		heap := growthOf(n/keptOneIn, func() {
			for i := range n {
				r := typicalRow(i)
				if table.AddTied(r, token.Hash{1}, identity.ID{}); i%2 == 0 {
					table.Revoke(table.Find(r.ID()), 1, 1)
				}
			}
			for i := range n {
				if r := typicalRow(i); i%keptOneIn != 0 {
					table.Remove(r.ID(), 1)
				}
			}
		})
		if estimate := float64(table.Footprint() / table.Len()); heap.bytes > estimate || heap.scannable > 60 || heap.objects > 1.5 {
			t.Errorf("one in %d kept: each takes %+v, want at most %.0f bytes, 60 scannable and 1.5 objects", keptOneIn, heap, estimate)
		}
		runtime.KeepAlive(&table)
	}
}
