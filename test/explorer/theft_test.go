package explorer

import (
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
)

func TestTheft(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // as in TestExplore
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))   // each audit record would wake another thread
	f, counts := newTheftFixture(t), tally{}
	found := map[string]bool{}
	for i := range uint64(*seeds) {
		seed := *firstSeed + i
		r := f.explore(seed, *steps, counts)
		if r.finding == nil || found[r.finding.kind] {
			continue
		}
		found[r.finding.kind] = true
		t.Errorf("seed %d, which `scripts/explore -theft -seed %[1]d -steps %d` repeats:\n%v", seed, *steps, f.shrink(r))
		if len(found) >= *findings {
			return
		}
	}
	t.Logf("%d seeds\n%v", *seeds, counts)
	if gaps := counts.gaps(requiredOfTheft(*seeds * *steps)); len(gaps) > 0 && !t.Failed() {
		t.Errorf("the run has not tested everything:\n%s", strings.Join(gaps, "\n"))
	}
}

// requiredOfTheft is required for TestTheft.
func requiredOfTheft(steps int) (admitted, refused []string) {
	if steps < 40*30 {
		return nil, nil
	}
	both := []string{"lookup", "log in", "read", "unwrap", "log in: secret ID", "log in: X.509 certificate", "show: token"}
	for _, e := range entrances {
		both = append(both, e.name)
	}
	if steps < seedsForAllActions*30 {
		return append([]string{"report: a secret to rotate"}, both...), both
	}
	both = append(both, "exchange", "rotate itself", "rotate another token", "rewrap", "revoke itself", "look up a lease",
		"introspection of a JWT", "status: X.509 certificate", "status: SSH certificate", "report: a secret to rotate")
	for _, w := range ways {
		both = append(both, "obtain "+w.name)
	}
	for _, kind := range []credentialKind{wrappingToken, secretID, x509Certificate, sshCertificate, leasedSecret} {
		both = append(both, "show: "+string(kind))
	}
	return append([]string{"spare", "move a method", "merge entities", "delete an entity"}, both...), append(both, "open wait", "repeat", "use a locked token", "renew", "release the incident")
}
