package limit

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func treeShare(n int) Share { return Share{Tree: [16]byte{1, byte(n), byte(n >> 8)}} }

// fill takes single places until it is refused.
func fill(p *Places, s Share) (taken int, err error) {
	for ; ; taken++ {
		if err := p.Enter(s, 1); err != nil {
			return taken, err
		}
	}
}

func TestTreeGetsHalfOfThePlaces(t *testing.T) {
	p := NewPlaces(64)
	if n, err := fill(p, treeShare(1)); n != 32 || !errors.Is(err, ErrShareFull) {
		t.Fatalf("one tree got %d places and %v, want 32 and %v", n, err, ErrShareFull)
	}
	if p.Leave(treeShare(1), 32); p.Taken() != 0 || len(p.owners) != 0 {
		t.Errorf("without requests: %d places, owners %v", p.Taken(), p.owners)
	}
}

func TestLoginsOfOneEntityLeaveHalf(t *testing.T) {
	p := NewPlaces(64)
	for i := range 100 {
		fill(p, Share{Tree: treeShare(i).Tree, Entity: [16]byte{2}})
	}
	if p.Taken() != 32 {
		t.Errorf("the entity has %d of 64 places, want 32", p.Taken())
	}
}

func TestSudoKeepsAReserveOfPlaces(t *testing.T) {
	p := NewPlaces(64)
	for i := range 100 {
		fill(p, treeShare(i))
	}
	s := treeShare(100)
	if err := p.Enter(s, 1); !errors.Is(err, ErrPlacesFull) {
		t.Fatalf("got %v, want %v", err, ErrPlacesFull)
	}
	s.Sudo = true
	if err := p.Enter(s, 1); err != nil {
		t.Errorf("with sudo: %v", err)
	}
}

func TestSharedSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots := NewSharedSlots(4, 1, 16, time.Second)
		var releases []func()
		for i, step := range []struct {
			share Share
			want  error
		}{
			{treeShare(1), nil}, {treeShare(1), nil}, {treeShare(1), ErrOverloaded},
			{treeShare(2), nil}, {treeShare(3), nil}, {treeShare(4), ErrOverloaded},
			{Share{Tree: treeShare(4).Tree, Sudo: true}, nil},
		} {
			release, err := slots.Acquire(t.Context(), "", step.share)
			if !errors.Is(err, step.want) {
				t.Fatalf("request %d: got %v, want %v", i, err, step.want)
			}
			if err == nil {
				releases = append(releases, release)
			}
		}
		for _, release := range releases {
			release()
		}
		if owners, running := len(slots.owners.slots), slots.holders.running; owners+running != 0 {
			t.Errorf("without requests: %d owners, %d running", owners, running)
		}
	})
}

func TestQueueOfOneTreeDelaysAnotherByOneTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots, served := NewSharedSlots(1, 1, 64, time.Hour), make(chan int)
		for _, tree := range []int{1, 1, 1, 1, 2} {
			go func() {
				release, err := slots.Acquire(t.Context(), "192.0.2.1:1", treeShare(tree))
				if served <- tree; err == nil {
					release()
				}
			}()
			synctest.Wait()
		}
		for turn, want := range []int{1, 2, 1, 1, 1} {
			if got := <-served; got != want {
				t.Errorf("turn %d went to tree %d, want %d", turn, got, want)
			}
		}
	})
}
