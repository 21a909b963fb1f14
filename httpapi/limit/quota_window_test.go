package limit

import (
	"encoding/binary"
	"net/netip"
	"testing"
	"time"
)

// testClock is a clock that only a test advances.
type testClock struct{ now time.Time }

func (c *testClock) windows() *Windows {
	return NewWindows(func() time.Time { return c.now }, func() func(uint64) bool { return func(quota uint64) bool { return quota != 0 } })
}

func addressGroup(addr netip.Addr) Group {
	return Group{Quota: 1, ID: AddressID("", addr, true), ByAddress: true}
}

func TestWindowsTake(t *testing.T) {
	type step struct {
		after time.Duration
		want  Verdict
	}
	const s = time.Second
	for name, c := range map[string]struct {
		allowance Allowance
		steps     []step
	}{
		"refusals do not move the end": {Allowance{2, 10 * s, 0}, []step{
			{0, Verdict{true, 1, 10 * s}}, {s, Verdict{true, 0, 9 * s}}, {s, Verdict{false, 0, 8 * s}}, {8 * s, Verdict{true, 1, 10 * s}},
		}},
		"a block outlasts the window and is not prolonged": {Allowance{1, s, 5 * s}, []step{
			{0, Verdict{true, 0, s}}, {0, Verdict{false, 0, 5 * s}}, {4 * s, Verdict{false, 0, s}}, {s, Verdict{true, 0, s}},
		}},
		"a short block does not end the window": {Allowance{1, 10 * s, s}, []step{
			{0, Verdict{true, 0, 10 * s}}, {0, Verdict{false, 0, 10 * s}}, {2 * s, Verdict{false, 0, 8 * s}}, {8 * s, Verdict{true, 0, 10 * s}},
		}},
	} {
		var clock testClock
		ws := clock.windows()
		for i, step := range c.steps {
			clock.now = clock.now.Add(step.after)
			if got := ws.Take(Group{Quota: 1}, c.allowance); got != step.want {
				t.Errorf("%s, step %d: got %+v, want %+v", name, i, got, step.want)
			}
		}
	}
}

func TestFloodOfAddressesResetsAndRefusesNobody(t *testing.T) {
	var clock testClock
	ws, one := clock.windows(), Allowance{Requests: 1, Interval: time.Minute}
	nth := func(i int) Group { // all in one /48, and therefore in one shard
		return addressGroup(netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, 0, 0, byte(i >> 8), byte(i)}))
	}
	for i := range 3 * windowsPerShard {
		if !ws.Take(nth(i), one).Allowed || ws.Take(nth(i), one).Allowed {
			t.Fatalf("address %d: want its first request admitted and its second one refused", i)
		}
	}
	if ws.Take(nth(0), one).Allowed {
		t.Error("the flood has reset the window of the first address")
	}
	if got := len(ws.shardOf(nth(0)).windows); got != windowsPerShard || ws.Overflows() != 2*windowsPerShard {
		t.Errorf("got %d windows and %d overflows, want %d and twice as many", got, ws.Overflows(), windowsPerShard)
	}
	clock.now = clock.now.Add(time.Minute)
	ws.Take(nth(4*windowsPerShard), one)
	if got := len(ws.shardOf(nth(0)).windows); got != 1 {
		t.Errorf("got %d windows after the interval, want 1", got)
	}
}

func TestSharedWindows(t *testing.T) {
	var clock testClock
	nodes, g := []*Windows{clock.windows(), clock.windows(), clock.windows()}, Group{Quota: 1}
	share := func() {
		for _, from := range nodes {
			message := from.Collect()
			for _, to := range nodes {
				if to != from && to.Merge(message) != nil {
					t.Fatalf("the message %x was refused", message)
				}
			}
		}
	}
	a := Allowance{Requests: 1000, Interval: time.Second, Block: 3 * time.Second}
	for round := range 2 {
		admitted := 0
		for nodes[admitted%3].Take(g, a).Allowed {
			if admitted++; admitted%10 == 1 {
				share()
			}
		}
		// Each other node holds back less than 1 %, and up to ten requests pass between two messages.
		if admitted < 1000 || admitted > 1030 {
			t.Errorf("round %d: %d requests were admitted, want 1000 to 1030", round, admitted)
		}
		share()
		clock.now = clock.now.Add(2 * time.Second)
		for i, n := range nodes {
			if n.Peek(g, a).Allowed {
				t.Errorf("round %d: node %d does not know the block", round, i)
			}
		}
		clock.now = clock.now.Add(time.Second)
	}
	if message := nodes[0].Collect(); message != nil {
		t.Errorf("got the message %x without requests, want none", message)
	}
}

func TestLateCountOfAnEarlierWindowIsIgnored(t *testing.T) {
	var clock testClock
	sender, receiver, g, a := clock.windows(), clock.windows(), Group{Quota: 1}, Allowance{Requests: 2, Interval: time.Second}
	sender.Take(g, a)
	clock.now = clock.now.Add(990 * time.Millisecond)
	message := sender.Collect()
	clock.now = clock.now.Add(20 * time.Millisecond)
	receiver.Take(g, a)
	if err := receiver.Merge(message); err != nil || receiver.Peek(g, a).Remaining != 1 {
		t.Errorf("got %+v and %v, want one request left", receiver.Peek(g, a), err)
	}
}

func TestAddressID(t *testing.T) {
	direct := func(remote string) [16]byte { return AddressID(remote, netip.Addr{}, false) }
	client := netip.MustParseAddr("192.0.2.1")
	for name, c := range map[string]struct {
		a, b [16]byte
		same bool
	}{
		"ports":                     {direct("192.0.2.1:1"), direct("[::ffff:192.0.2.1]:2"), true},
		"neighbors":                 {direct("192.0.2.1:1"), direct("192.0.2.2:1"), false},
		"one /64":                   {direct("[2001:db8::1]:1"), direct("[2001:db8::2]:1"), true},
		"through a trusted gateway": {direct("192.0.2.1:1"), AddressID("10.0.0.1:1", client, true), true},
		"through any other peer":    {direct("192.0.2.1:1"), AddressID("10.0.0.1:1", client, false), false},
	} {
		if same := c.a == c.b; same != c.same {
			t.Errorf("%s: equal is %v, want %v", name, same, c.same)
		}
	}
}

func FuzzMergeCounts(f *testing.F) {
	valid, _ := binary.Append(nil, binary.BigEndian, sharedCount{Group{Quota: 1}, 1, time.Second, time.Second, 0})
	f.Add(valid)
	f.Add(valid[1:])
	f.Fuzz(func(t *testing.T, message []byte) {
		ws := new(testClock).windows()
		if err := ws.Merge(message); err == nil && len(message)%len(valid) != 0 {
			t.Errorf("a message of %d bytes was accepted", len(message))
		}
		if v := ws.Take(Group{Quota: 1}, Allowance{Requests: 2, Interval: time.Second}); v.Remaining > 1 || v.Reset <= 0 {
			t.Errorf("got %+v, want at most one request left and an end in the future", v)
		}
	})
}
