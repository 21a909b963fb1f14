package explorer

import (
	"flag"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

var (
	firstSeed = flag.Uint64("explorer.seed", 1, "the first seed")
	seeds     = flag.Int("explorer.seeds", 40, "the number of seeds")
	steps     = flag.Int("explorer.steps", 30, "the number of steps in a script")
	thorough  = flag.Bool("explorer.thorough", false, "present every credential at every entrance after each step")
	findings  = flag.Int("explorer.findings", 1, "stop after this number of different findings")
)

// seedsForAllActions is the number of seeds from which even the rare actions must have occurred.
const seedsForAllActions = 500

func TestExplore(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // the heap is small, so collections are frequent
	f, counts := newFixture(t), tally{}
	found := map[string]bool{}
	for i := range uint64(*seeds) {
		seed := *firstSeed + i
		r := f.explore(seed, *steps, counts, *thorough)
		if r.finding == nil || found[r.finding.kind] {
			continue
		}
		found[r.finding.kind] = true
		t.Errorf("seed %d, which `scripts/explore -seed %[1]d -steps %d` repeats:\n%v", seed, *steps, f.shrink(r))
		if len(found) >= *findings {
			return
		}
	}
	t.Logf("%d seeds of %d steps\n%v", *seeds, *steps, counts)
	if gaps := counts.gaps(required(*seeds * *steps)); len(gaps) > 0 && !t.Failed() {
		t.Errorf("the run has not tested everything:\n%s", strings.Join(gaps, "\n"))
	}
}

// required returns what a run with a number of steps must have seen admitted and refused.
func required(steps int) (admitted, refused []string) {
	if steps < 40*30 {
		return nil, nil
	}
	both := []string{"rights", "introspection", "repeat", "unwrapping", "why", "answer of why", "exchange"}
	for _, e := range entrances {
		both = append(both, e.name)
	}
	if steps < seedsForAllActions*30 {
		return append(slices.Clone(both), "local answer"), both
	}
	both = append(both,
		"ask under a rate limit", "change a folder", "change the password", "create a batch token", "create a child", "create an orphan",
		"create with a role", "introspection of a JWT", "lift an own lock", "list secrets", "lock an own token", "look up an own token",
		"open request: follows the events", "open request: follows the events, and receives", "open request: waits for a secret",
		"open request: waits for a secret, and receives", "renew", "revoke an own token", "revoke itself", "revoke own tokens by filter",
		"rewrap", "rotate an own token", "rotate itself", "rotate with a grant", "see a name in a list", "sign a JWT", "wrap",
		"wrap a free answer", "wrap a value", "why of a descendant",
		"encrypt", "decrypt", "issue a certificate", "sign a CSR", "sign an SSH key", "revoke a certificate",
		"status of a certificate", "status of a certificate, tied", "OCSP", "OCSP, tied",
		"issue a key to a customer", "change a plan", "add a key", "state a cost", "read the budget of a customer",
		"ask for an offer", "approve a request", "deny a request", "collect a token",
		"preview a consent", "obtain a code", "redeem a code", "exchange a consent", "userinfo",
	)
	for _, a := range accounts {
		both = append(both, "log in: "+a.method)
	}
	admitted, refused = append(slices.Clone(both), "report a leak", "end a previous key", "local answer"), both
	for _, name := range []string{
		"change a group", "change a policy", "delete", "delete a policy", "disable", "enable", "lock a group", "lock a tree", "lock an owner",
		"offboard", "restore", "revoke", "revoke a mount's tokens", "revoke alone", "rotate the key of a mount", "unlock",
		"change a plan", "add a key", "end a previous key", "go back to a moment",
		"undo a request", "undo at once", "change the offer", "withdraw the policies",
		"revoke on purpose", "undo a mistake", "recover a policy", "recover a mount", "switch sites",
	} {
		admitted = append(admitted, "administrator: "+name)
	}
	for _, why := range allReasons {
		refused = append(refused, because(why))
	}
	return admitted, refused
}
