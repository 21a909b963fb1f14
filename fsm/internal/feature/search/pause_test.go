package search_test

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/feature/search"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

func TestListPausesInItsScanAndItsSort(t *testing.T) {
	const tokens = 20_000
	m := fsmtest.Registry.NewMachine()
	for i := range tokens {
		rec := &token.Record{Hash: fsmtest.NthHash(i), Accessor: token.Accessor(fmt.Sprint("accessor", i)), Type: token.Service}
		if _, err := m.Tokens.Forest.Insert(rec, 0); err != nil {
			t.Fatal(err)
		}
	}
	pausesOf := func(limit int) (pauses int) {
		s := search.New(m.Freeze(), 0)
		q := forest.Query{Sort: filter.Accessor, Limit: limit}
		want, _, _ := s.View.List(q, s.Env)
		q.Pause = func() { pauses++ }
		got, count, err := s.View.List(q, s.Env)
		if err != nil || count != tokens || !reflect.DeepEqual(got, want) {
			t.Errorf("limit %d: got %d matches and %v, want %d and the page of a list without pauses", limit, count, err, tokens)
		}
		return pauses
	}
	if inScan, withSort := pausesOf(0), pausesOf(tokens); inScan < 5 || withSort <= inScan {
		t.Errorf("got %d pauses in a scan and %d with a sort, want at least 5, and more with the sort", inScan, withSort)
	}
}
