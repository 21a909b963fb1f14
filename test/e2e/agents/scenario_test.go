package agents

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// cacheKind says which block "cache" the agent's configuration has.
type cacheKind string

const (
	noCache         cacheKind = "no"
	memoryCache     cacheKind = "memory"
	persistentCache cacheKind = "persistent"
)

// role is a credential with its first lifetimes.
type role struct {
	*credential
	terms
}

// scenario is the set-up of an agent, and the events that happen to it.
type scenario struct {
	name   string
	length time.Duration
	cache  cacheKind
	roles  []role // loginToken comes first
	events []event
}

func (s scenario) String() string {
	var roles, events []string
	for _, r := range s.roles {
		roles = append(roles, fmt.Sprintf("%s %s", r.name, r.terms))
	}
	for _, e := range s.events {
		events = append(events, fmt.Sprintf("%s: %s", e.at, e.text))
	}
	return fmt.Sprintf("%s: %s, %s cache; %s\n    %s",
		s.name, s.length, s.cache, strings.Join(roles, ", "), strings.Join(events, "; "))
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// seededScenario returns a scenario of ten TTLs. If ttl is zero, the seed chooses one of 12 to 24 seconds.
//
// It has only two credentials besides the login. With all kinds at once, an agent's weakness with one
// kind would outweigh the other differences in every scenario.
func seededScenario(seed uint64, ttl time.Duration) scenario {
	r := rand.New(rand.NewPCG(seed, 0))
	if chosen := time.Duration(12+4*r.IntN(4)) * time.Second; ttl == 0 {
		ttl = chosen
	}
	s := scenario{
		name: fmt.Sprint("seed-", seed), length: 10 * ttl,
		cache: []cacheKind{noCache, persistentCache, memoryCache, persistentCache}[seed%4],
	}
	leased := []*credential{databaseUser, childToken}
	if s.cache != noCache {
		leased = append(leased, cachedUser, cachedChild)
	}
	first := pick(r, leased...)
	others := append(leased, certificate, tiedCertificate, identityToken)
	second := pick(r, slices.DeleteFunc(others, func(c *credential) bool { return c == first })...)
	for _, c := range []*credential{loginToken, first, second} {
		s.roles = append(s.roles, role{c, terms{ttl, pick(r, 3*ttl, 4*ttl, time.Hour, time.Hour)}})
	}
	// An event begins in every second TTL. The last two TTLs show whether the agent recovers.
	for i := range time.Duration(4) {
		at := (2*i+1)*ttl + time.Duration(r.Float64()*float64(ttl)/2)
		s.events = append(s.events, event{at.Round(100 * time.Millisecond), s.randomAction(r, ttl)})
	}
	return s
}

// randomAction returns an action that takes at most one and a half TTLs.
func (s scenario) randomAction(r *rand.Rand, ttl time.Duration) action {
	switch r.IntN(7) {
	case 0:
		return restart(pick(r, 0, 0, ttl/4, 3*ttl/2))
	case 1:
		return kill(pick(r, 0, 0, ttl/4, 3*ttl/2))
	case 2:
		return outage(pick(r, resetting, silent), pick(r, ttl/4, ttl/2, 3*ttl/2))
	case 3:
		return revoke(loginToken)
	case 4:
		return revoke(s.roles[1].credential)
	}
	changed := pick(r, ttl/2, ttl-time.Second, 2*ttl, 10*ttl)
	return changeRole(pick(r, s.roles...).credential, terms{changed, pick(r, 2*changed, time.Hour)})
}

func TestSeedRepeatsItsScenario(t *testing.T) {
	first, again, other := seededScenario(7, 0), seededScenario(7, 0), seededScenario(11, 0)
	other.name = first.name
	if first.String() != again.String() || first.String() == other.String() {
		t.Errorf("got\n%s\n%s\n%s\nwant the first two equal, and the third different", first, again, other)
	}
}
