package kv

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

var binding = strings.Repeat("b", BindingBytes)

func write(t Table, name, sealed string) Table {
	s, _ := t.Secret(name)
	return t.AddVersion(name, s, &Version{Created: 1_800_000_000e9, Sealed: sealed, Binding: binding, Accessor: "123456789012345678901234", Actor: "token"})
}

func TestList(t *testing.T) {
	table := Table{Config: Settings{MaxVersions: 100}}
	for _, name := range []string{"a", "team", "team-x", "team/a", "team/deep/b", "team/deep/c", "team0", "z"} {
		table = write(table, name, "v")
	}
	for range 2 * longHistory {
		table = write(table, "team", "v")
	}
	for _, tc := range []struct {
		folder, after string
		recursive     bool
		want          string
	}{
		{"", "", false, "a team team-x team/ team0 z"},
		{"", "team", false, "team-x team/ team0 z"},
		{"", "team/", false, "team0 z"},
		{"", "team/a", false, "team0 z"},
		{"", "z", false, ""},
		{"team/", "", false, "a deep/"},
		{"tea/", "", false, ""},
		{"", "team-x", true, "team/a team/deep/b team/deep/c team0 z"},
		{"team/", "deep/b", true, "deep/c"},
	} {
		names := slices.Collect(func(yield func(string) bool) { table.list(tc.folder, tc.after, tc.recursive, yield) })
		if got := strings.Join(names, " "); got != tc.want {
			t.Errorf("list of %q after %q, recursive %v: got %q, want %q", tc.folder, tc.after, tc.recursive, got, tc.want)
		}
	}
}

func TestEffectiveSettings(t *testing.T) {
	for _, tc := range []struct{ secret, mount, want Settings }{
		{want: Settings{MaxVersions: 10}},
		{Settings{MaxVersions: 2}, Settings{MaxVersions: 3, CASRequired: true}, Settings{MaxVersions: 3, CASRequired: true}},
		{Settings{DeleteAfter: time.Hour}, Settings{DeleteAfter: time.Minute}, Settings{MaxVersions: 10, DeleteAfter: time.Minute}},
		{Settings{DeleteAfter: time.Minute}, Settings{DeleteAfter: time.Hour}, Settings{MaxVersions: 10, DeleteAfter: time.Minute}},
		{Settings{DeleteAfter: time.Hour}, Settings{DeleteAfter: -time.Second}, Settings{MaxVersions: 10}},
	} {
		if got := tc.secret.Effective(tc.mount); got != tc.want {
			t.Errorf("%+v in a mount with %+v: got %+v, want %+v", tc.secret, tc.mount, got, tc.want)
		}
	}
}

// The bytes are in snapshots.
func TestRowFormat(t *testing.T) {
	s := Secret{1, 2, 3, 4, 5, Settings{6, 7, true, true}, true}
	v := Version{Number: 258, Created: 300, Deletion: 2, Sealed: "sealed", Binding: "b", Accessor: "ac", Actor: "who"}
	got := fmt.Sprintf("%x %x", s.row("a"), v.row("a"))
	if want := "{6100 0102030405060707 } {61000000000000000102 ac02020001620261630377686f 7365616c6564}"; got != want {
		t.Errorf("got the rows %s, want %s", got, want)
	}
}

// FuzzRestore checks that damaged rows are refused without a panic.
func FuzzRestore(f *testing.F) {
	rows := slices.Collect(write(Table{}, "a", "sealed").Rows)
	f.Add(rows[0].Key, rows[0].Header, rows[1].Key, rows[1].Header, rows[1].Payload)
	f.Add(rows[0].Key, "\xff", "a\x00\x01", "\x01\x01\x00\x7f", "")
	f.Fuzz(func(t *testing.T, key1, header1, key2, header2, payload string) {
		var b Builder
		if b.Add(Row{Key: key1, Header: header1}) != nil || b.Add(Row{key2, header2, payload}) != nil || b.Table().Check() != nil {
			return
		}
		name, _ := splitKey(key1)
		if err := write(b.Table(), name, "next").Check(); err != nil {
			t.Errorf("after a write to an accepted table: %v", err)
		}
	})
}

// heapPerSecret returns the live heap and the estimate for each of n secrets of 200 bytes.
func heapPerSecret(n int) (heap, estimate float64) {
	live := func() uint64 {
		var s runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&s)
		return s.HeapAlloc
	}
	const encryption = 16 + 5 + 24 + 16 // binding key, header, nonce and tag
	sealed, before := strings.Repeat("s", 200+encryption), live()
	var t Table
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(n) {
		t = write(t, fmt.Sprintf("team%d/app%07d", i%10, i), sealed)
	}
	heap = float64(live()-before) / float64(n)
	runtime.KeepAlive(t)
	return heap, float64(t.Usage().Memory) / float64(n)
}

func TestMemoryOfASecret(t *testing.T) {
	if heap, estimate := heapPerSecret(10_000); heap > estimate || estimate > 550 {
		t.Errorf("a secret of 200 bytes takes %.0f bytes and is counted as %.0f, want at most the count, and that at most 550", heap, estimate)
	}
}

// BenchmarkMemory reports the memory of a secret among a million.
func BenchmarkMemory(b *testing.B) {
	for b.Loop() {
		heap, estimate := heapPerSecret(1_000_000)
		b.ReportMetric(heap, "heap-B/secret")
		b.ReportMetric(estimate, "budget-B/secret")
	}
}
