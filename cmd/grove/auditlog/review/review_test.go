package review

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/httpapi/wire"
)

// record returns a read of apps/prod/db by the login of an entity. The node has started on the day start
// of January 2027, and written the record on the day day, which may lie in February.
func record(node string, start, sequence, day int, entity string) string {
	date := func(day int) string { return time.Date(2027, 1, day, 0, 0, 0, 0, time.UTC).Format(time.RFC3339) }
	return fmt.Sprintf(`{"time":%q,"auth":{"entity_id":%[2]q,"origin":[[{"kind":"login","id":"%016[3]x",`+
		`"path":"auth/aws/login","owner":%[2]q,"mount":"uuid"}]]},"request":{"client_id":"policies-%[4]d",`+
		`"kv_version":2,"mount_point":"apps/","mount_type":"kv","operation":"read","path":"apps/data/prod/db"},`+
		`"response":{"outcome":{"index":%[4]d,"status":200}},"trail":{"node":%[5]q,"start":%[6]q,"sequence":%[7]d},`+
		`"type":"response"}`+"\n", date(day), entity, len(entity), day, node, date(start), sequence)
}

func filesOf(records ...string) *auditlog.Files {
	return auditlog.FromBytes("audit.log", []byte(strings.Join(records, "")))
}

func queryOf(nodes ...string) Query {
	return Query{Nodes: nodes, Entities: func(string) ([]Entity, error) {
		return []Entity{{ID: "amy", Name: "Amy", Merged: []string{"former"}}}, nil
	}}
}

func TestOnlyFilesWithoutAGapShowDisuse(t *testing.T) {
	a, b := record("a", 1, 1, 2, "former")+record("a", 1, 2, 9, "former"), record("b", 1, 7, 4, "former")
	removal := strings.NewReplacer("apps/data/prod/db", "sys/storage/raft/remove-peer", `"status"`, `"object":"b","status"`).
		Replace(record("a", 1, 3, 10, "former"))
	for name, c := range map[string]struct {
		files string
		nodes []string
		want  string // the state, and the days of the period
	}{
		"one node":            {a, []string{"a"}, "unused 1-9"},
		"rotated second node": {a + b + record("b", 1, 8, 6, "former"), []string{"a", "b"}, "unused 4-6"},
		"repeated files":      {a + a, []string{"a"}, "unused 1-9"},
		"missing node":        {a, []string{"a", "b"}, "unknown 1-1"},
		"removed node":        {a + removal, []string{"a"}, "unknown 1-10"},
		"its files are given": {a + b + removal, []string{"a"}, "unused 4-10"},
		"unknown members":     {a, nil, "unknown 1-1"},
		"missing record":      {a + record("a", 1, 4, 10, "former"), []string{"a"}, "unknown 1-10"},
		"restart":             {a + record("a", 11, 1, 12, "former"), []string{"a"}, "unknown 1-12"},
		"cut end":             {a + b[:60], []string{"a"}, "unknown 1-9"},
		"earlier release":     {a + record("", 1, 0, 3, "former"), []string{"a"}, "unknown 1-9"},
		"no common time":      {a + record("b", 1, 7, 20, "former"), []string{"a", "b"}, "unknown 1-1"},
	} {
		all := Inventory{Holders: []*Holder{{Kind: wire.HolderEntity, ID: "amy"}, {Kind: wire.HolderEntity, ID: "bob"}}}
		r, err := FindUnused(t.Context(), filesOf(c.files), queryOf(c.nodes...), all)
		if err != nil || len(r.Holders) != 1 || r.Holders[0].ID != "bob" {
			t.Fatalf("%s: got %+v and %v, want only bob", name, r, err)
		}
		got := fmt.Sprintf("%s %d-%d", r.Holders[0].State, r.Period.First.Day(), r.Period.Last.Day())
		if got != c.want || r.Complete != strings.HasPrefix(c.want, "unused") {
			t.Errorf("%s: got %q and complete %v, want %q", name, got, r.Complete, c.want)
		}
	}
}

func TestRolesThatRecordsDoNotNameAreUnknownAtAUsedMethod(t *testing.T) {
	all := Inventory{Methods: map[string]string{"auth/aws/": "uuid", "auth/ldap/": "other"}}
	want := map[string]string{"auth/aws/role/web": "unknown", "auth/aws/groups/ops": "unknown", "auth/ldap/groups/ops": "unused"}
	for id := range want {
		all.Holders = append(all.Holders, &Holder{Kind: wire.HolderLoginRole, ID: id})
	}
	r, err := FindUnused(t.Context(), filesOf(record("a", 1, 1, 2, "amy")), queryOf("a"), all)
	if err != nil || len(r.Holders) != len(want) {
		t.Fatalf("got %+v and %v, want %d roles", r, err, len(want))
	}
	for _, h := range r.Holders {
		if h.State != want[h.ID] {
			t.Errorf("%s: got %s, want %s", h.ID, h.State, want[h.ID])
		}
	}
}

// Each record has another client ID, as in releases before 0.9.0.
func TestClientsAreCountedByEntityAndMonth(t *testing.T) {
	files := filesOf(record("a", 1, 1, 2, "amy"), record("a", 1, 2, 3, "former"), record("a", 1, 3, 4, "carl"),
		record("a", 1, 4, 40, "amy"))
	r, err := CountClients(t.Context(), files, queryOf("a"))
	if err != nil {
		t.Fatal(err)
	}
	want := "[{{2027-01  auth/aws/} 2 0 2} {{2027-02  auth/aws/} 1 0 1}]"
	if got := fmt.Sprint(r.ByMethod); got != want || r.Total.Clients != 2 || r.Index != 40 {
		t.Errorf("got %s in %+v, want %s, two clients and the index 40", got, r, want)
	}
}

func TestUsesOfSeveralNodesCountOnce(t *testing.T) {
	first, second := record("a", 1, 1, 2, "former"), record("b", 1, 1, 5, "amy")
	r, err := FindUses(t.Context(), filesOf(second, first, first), queryOf("a", "b", "c"), "apps/prod/db")
	if err != nil || len(r.Uses) != 1 || r.Complete {
		t.Fatalf("got %+v and %v, want one use, and an incomplete result without the node c", r, err)
	}
	if u := r.Uses[0]; u.Name != "Amy" || u.Requests != 2 || u.First.Day() != 2 || u.Last.Day() != 5 {
		t.Errorf("got %+v, want two requests of Amy from the 2nd to the 5th", u)
	}
}

func TestStoredUseThatTheFilesLackIsUnknown(t *testing.T) {
	for day, want := range map[int]string{-5: "unused", 5: "unknown", 40: "unknown"} {
		h := &Holder{Kind: wire.HolderToken, ID: "key", LastUsed: time.Date(2027, 1, day, 0, 0, 0, 0, time.UTC)}
		r, err := FindUnused(t.Context(), filesOf(record("a", 1, 1, 9, "amy")), queryOf("a"), Inventory{Holders: []*Holder{h}})
		if err != nil || len(r.Holders) != 1 || r.Holders[0].State != want {
			t.Errorf("day %d: got %+v and %v, want the state %s", day, r, err, want)
		}
	}
}
