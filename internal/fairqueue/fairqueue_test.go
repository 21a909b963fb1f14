package fairqueue

import "testing"

func TestClientsTakeTurnsAndLeaveNothingBehind(t *testing.T) {
	var q Queue[string]
	waiters := map[string]*Waiter[string]{}
	for _, name := range []string{"a1", "a2", "a3", "a4", "b1", "b2", "c1"} {
		waiters[name] = q.Push(Client{name[0]}, name)
	}
	if !waiters["b1"].Remove() || waiters["b1"].Remove() {
		t.Error("want only the first removal of a waiter to succeed")
	}
	if evicted := q.EvictFor(Client{'a'}, q.Len()); evicted != nil {
		t.Errorf("a client above its share has evicted %s", evicted.Value)
	}
	if evicted := q.EvictFor(Client{'d'}, q.Len()); evicted != waiters["a4"] {
		t.Errorf("a new client has evicted %v, want a4", evicted)
	}
	var got string
	for q.Len() > 0 {
		got += q.Pop()
	}
	if want := "a1b2c1a2a3"; got != want {
		t.Errorf("got the order %s, want %s", got, want)
	}
	if len(q.clients) != 0 || q.order.Len() != 0 {
		t.Errorf("an empty queue has %d clients, and %d in its order", len(q.clients), q.order.Len())
	}
}
