package agents

import (
	"sync"
	"testing"
	"time"
)

const (
	// ruleTTL is the TTL of the short scenarios. A renewal has a third of it to spare.
	ruleTTL = 12 * time.Second
	// longestStall is the longest gap between samples with which counts are judged. On a busier machine,
	// a credential may expire through no fault of the agent.
	longestStall = ruleTTL / 8
)

var (
	shortLived = terms{ruleTTL, time.Hour}
	longLived  = terms{time.Hour, time.Hour}
)

// rules are short scenarios whose counts follow from the manual.
var rules = []struct {
	scenario
	// issued has the number of credentials of each listed kind.
	issued map[*credential]int
	// staysAlive is set if no file may ever have a dead credential.
	staysAlive bool
}{
	{
		scenario: scenario{
			name: "persistent-cache-survives-restarts", cache: persistentCache,
			roles: []role{
				{loginToken, shortLived}, {databaseUser, shortLived}, {cachedChild, shortLived}, {tiedCertificate, longLived},
			},
			events: []event{{2 * time.Second, kill(0)}, {4 * time.Second, restart(0)}},
		},
		issued: map[*credential]int{loginToken: 1, databaseUser: 1, cachedChild: 1, tiedCertificate: 1}, staysAlive: true,
	},
	{
		scenario: scenario{
			name: "shorter-ttl-is-no-maximum", cache: noCache,
			roles: []role{{loginToken, shortLived}, {databaseUser, shortLived}, {identityToken, longLived}},
			events: []event{
				{time.Second, changeRole(loginToken, terms{ruleTTL - time.Second, time.Hour})},
				{time.Second, changeRole(databaseUser, terms{ruleTTL - time.Second, time.Hour})},
			},
		},
		issued: map[*credential]int{loginToken: 1, databaseUser: 1},
	},
	{
		scenario: scenario{
			name: "login-keeps-untied-certificate", cache: noCache,
			roles: []role{{loginToken, terms{ruleTTL, ruleTTL}}, {certificate, longLived}, {databaseUser, longLived}},
		},
		issued: map[*credential]int{certificate: 1}, staysAlive: true,
	},
	{
		scenario: scenario{
			name: "revoked-lease-is-replaced", cache: memoryCache,
			roles: []role{{loginToken, longLived}, {databaseUser, longLived}, {childToken, longLived}, {cachedUser, longLived}},
			events: []event{
				{time.Second, revoke(databaseUser)}, {time.Second, revoke(childToken)}, {time.Second, revoke(cachedUser)},
			},
		},
		issued: map[*credential]int{loginToken: 1, databaseUser: 2, childToken: 2, cachedUser: 2},
	},
}

func TestRules(t *testing.T) {
	t.Parallel()
	s, subject := startServer(t)
	var running sync.WaitGroup
	defer running.Wait()
	for _, rule := range rules {
		rule.length = 3 * ruleTTL
		running.Go(func() {
			t.Run(rule.name, func(t *testing.T) {
				r := play(t, s, rule.scenario, subject)[0]
				checkReplacements(t, rule.scenario, r)
				if gap := r.total().longestGap; gap > longestStall {
					t.Skipf("THE MACHINE STALLED FOR %s: the counts are not judged", gap)
				}
				for i, f := range r.files {
					c := rule.roles[i].credential
					if want, ok := rule.issued[c]; ok && (f.issued != want || f.commands > want) {
						t.Errorf("%s: got %d credentials and %d commands, want %d and no more commands", c.name, f.issued, f.commands, want)
					}
					if rule.staysAlive && f.dead.most > 0 {
						t.Errorf("%s: got %s dead seconds, want none", c.name, f.dead)
					}
				}
			})
		})
	}
}
