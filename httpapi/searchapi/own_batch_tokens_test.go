package searchapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// addBatches gives each parent the batch children PARENT-a and PARENT-b, with that letter as their job.
func (f *family) addBatches(parents ...string) {
	for _, parent := range parents {
		for _, job := range []string{"a", "b"} {
			f.id[parent+"-"+job] = f.Batch(f.id[parent], obj{"meta": obj{"job": job}, "ttl": "1h"})
		}
	}
}

func (f *family) wantStatus(want int, names ...string) {
	f.Helper()
	for _, name := range names {
		if works := f.Get(f.id[name], ownLookup).At("data") != nil; works != (want == 200) {
			f.Errorf("%s works: got %v, want status %d", name, works, want)
		}
	}
}

func TestHolderStopsOnlyItsMatchingBatchTokens(t *testing.T) {
	t.Parallel()
	const jobA = `meta.job == "a" and type == "batch"`
	for name, c := range map[string]struct {
		holder, below, ancestor string
		stopped, spared         []string
	}{
		"a tree":             {"job", "", "", []string{"job-a", "tool-a"}, []string{"laptop-a", "phone-a"}},
		"an entity":          {"phone", "", "", []string{"job-a", "tool-a", "laptop-a", "phone-a"}, nil},
		"below":              {"phone", "agent", "", []string{"tool-a"}, []string{"job-a", "phone-a"}},
		"an own ancestor":    {"job", "", "agent", []string{"tool-a"}, []string{"job-a"}},
		"a foreign ancestor": {"job", "", "laptop", nil, []string{"job-a", "tool-a"}},
	} {
		for _, path := range []string{ownRevoke, ownLocks + "pause"} {
			t.Run(name+" "+path, func(t *testing.T) {
				f := newFamily(t)
				f.addBatches("laptop", "phone", "job", "tool", "stranger")
				body := obj{"filter": jobA}
				if c.below != "" {
					body["below"] = f.accessor[c.below]
				}
				if c.ancestor != "" {
					body["filter"] = fmt.Sprintf("%s and ancestor == %q", jobA, f.accessor[c.ancestor])
				}
				f.Post(f.id[c.holder], path, body).Want(200)
				f.wantStatus(403, c.stopped...)
				f.wantStatus(200, append(c.spared, "stranger-a", "job-b", "tool-b", "tool")...)
				f.addBatches("tool")
				f.wantStatus(200, "tool-a")
			})
		}
	}
}

func TestLockOfBatchTokensEndsLikeOtherLocks(t *testing.T) {
	t.Parallel()
	f := newFamily(t)
	f.addBatches("job")
	f.Post(f.id["job"], ownLocks+"pause", obj{"filter": `meta.job == "a"`}).Refused(404, `type == "batch"`)
	for name, lift := range map[string]func(){
		"by name":          func() { f.Delete(f.id["job"], ownLocks+"pause").Want(204) },
		"by time":          func() { f.Clock = f.Clock.Add(time.Minute) },
		"by a replacement": func() { f.lock("job", "pause", "agent").Want(200) },
		"by an operator":   func() { f.Delete(rootID, "sys/grove/tokens/"+f.accessor["job"]+"/locks").Want(204) },
	} {
		t.Log(name)
		body := obj{"filter": `meta.job == "a" and type == "batch"`, "ttl": "1m", "reason": "review"}
		f.Post(f.id["job"], ownLocks+"pause", body).Want(200)
		f.Get(f.id["job-a"], ownLookup).Refused(403, `locked by "own/pause": review`)
		f.List(f.id["job"], ownLocks).Want(200).Is("data.keys", arr{"pause"})
		lift()
		f.wantStatus(200, "job-a")
	}
}

func TestHolderLearnsOfBatchTokensThatItsFilterCannotSpare(t *testing.T) {
	t.Parallel()
	f := newFamily(t)
	f.addBatches("job")
	for _, text := range []string{`locked == true`, `group == "ops"`} {
		f.Post(f.id["job"], ownRevoke, obj{"filter": text}).Refused(400, `add type == "service"`)
		f.Post(f.id["job"], ownRevoke, obj{"filter": text + ` and type == "service"`}).Want(200)
	}
	for i, warning := 0, ""; !strings.Contains(warning, "also ended old batch tokens"); i++ {
		if f.wantStatus(200, "job-a"); f.Failed() {
			t.Fatalf("filter %d has ended an unrelated batch token without a warning", i)
		}
		answer := f.Post(f.id["job"], ownRevoke, obj{"filter": fmt.Sprintf(`meta.job matches "^x%d"`, i)}).Want(200)
		warning = strings.Join(answer.Header.Values("X-Grove-Warning"), " ") + answer.Raw
	}
	f.wantStatus(403, "job-a")
}

func TestOrphaningRevivesNoBatchToken(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ caller, path, filter string }{
		"an administrator": {"", revokeByFilter, `meta.job == "a" and ancestor == %q`},
		"an entity":        {"phone", ownRevoke, `meta.job == "a" and ancestor == %q`},
		"a tree":           {"job", ownRevoke, `meta.job == "a" and accessor != %q`},
		"a lock":           {"job", ownLocks + "a", `meta.job == "a" and type == "batch" and accessor != %q`},
	} {
		for _, orphaned := range [][]string{{"job"}, {"agent"}, {"laptop", "job", "agent"}} {
			t.Run(fmt.Sprint(name, orphaned), func(t *testing.T) {
				f := newFamily(t)
				f.id[""] = rootID
				f.addBatches("tool")
				f.Post(f.id[c.caller], c.path, obj{"filter": fmt.Sprintf(c.filter, f.accessor["job"])}).Want(200)
				for _, name := range orphaned {
					f.Post(rootID, "auth/token/revoke-orphan", obj{"token": f.id[name]}).Want(204)
					f.wantStatus(403, "tool-a")
					f.wantStatus(200, "tool", "tool-b")
				}
			})
		}
	}
}
