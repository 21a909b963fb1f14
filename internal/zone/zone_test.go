package zone

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// parse reads members such as "a1:leader a2:spare b1:dead -3:voter". The first letter of an ID is the zone,
// and "-" is none.
func parse(layout string) (members []Member) {
	for word := range strings.FieldsSeq(layout) {
		id, role, _ := strings.Cut(word, ":")
		members = append(members, Member{
			ID: id, Zone: strings.TrimPrefix(id[:1], "-"), Leader: role == "leader",
			Voter: role != "spare" && role != "reader", Ready: role == "spare",
			Healthy: role != "dead" && role != "sick", Dead: role == "dead",
		})
	}
	return members
}

func TestNextStep(t *testing.T) {
	for _, c := range []struct {
		name, layout string
		minQuorum    uint64
		want         Step
	}{
		{"one voter in each zone is enough", "a1:leader b1:voter c1:voter a2:spare b2:spare c2:spare", 0, Step{}},
		{"one zone gets three voters", "a1:leader a2:spare a3:spare", 0, Step{Promote: "a2"}},
		{"min_quorum adds voters", "a1:leader b1:voter c1:voter b2:spare", 5, Step{Promote: "b2"}},
		{"an even number is filled up", "a1:leader a2:voter b1:voter c1:voter a3:spare c2:spare", 0, Step{Promote: "c2"}},
		{"five voters stay five", "a1:leader a2:voter b1:voter b2:voter c1:voter c2:spare", 0, Step{}},
		{"a spare replaces the voter of its zone", "a1:leader b1:voter c1:dead a2:spare c2:spare", 0, Step{"c2", "c1"}},
		{"another zone helps out", "a1:leader b1:voter c1:dead b2:spare", 0, Step{"b2", "c1"}},
		{"a returned zone gets its vote back", "a1:leader b1:voter b2:voter c1:spare", 0, Step{"c1", "b1"}},
		{"the leader keeps its vote", "a1:leader a2:voter b1:voter c1:spare", 0, Step{"c1", "a2"}},
		{"no vote moves while a voter is sick", "a1:leader a2:voter b1:sick c1:spare", 0, Step{}},
		{"a new zone gets a voter", "a1:leader b1:voter c1:voter d1:spare", 0, Step{Promote: "d1"}},
		{"voters without a zone keep their votes", "-1:leader -2:voter -3:voter a1:spare", 0, Step{Promote: "a1"}},
		{"only spares are promoted", "a1:leader b1:voter c1:dead c2:reader -1:spare", 0, Step{}},
	} {
		if got := NextStep(parse(c.layout), c.minQuorum); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestCritical(t *testing.T) {
	for layout, want := range map[string]string{
		"a1:leader b1:voter c1:voter a2:spare":          "",
		"a1:leader a2:voter b1:voter b2:voter c1:voter": "",
		"-1:leader -2:voter -3:voter":                   "",
		"a1:leader a2:voter b1:voter b2:spare":          "a",
		"a1:leader a2:voter b1:voter c1:voter":          "a",
		"a1:leader b1:voter c1:dead c2:spare":           "a b",
	} {
		if got := strings.Join(Critical(parse(layout)), " "); got != want {
			t.Errorf("%s: got %q, want %q", layout, got, want)
		}
	}
}

// randomCluster returns up to ten members in up to five zones. The first one leads.
func randomCluster(rng *rand.Rand) []Member {
	members, zones := make([]Member, 1+rng.IntN(10)), 1+rng.IntN(5)
	for i := range members {
		m := Member{ID: fmt.Sprint(rng.IntN(100), "-", i), Voter: i == 0 || rng.IntN(2) == 0, Leader: i == 0}
		if rng.IntN(8) > 0 {
			m.Zone = fmt.Sprint("zone", rng.IntN(zones))
		}
		m.Dead = i > 0 && rng.IntN(6) == 0
		m.Healthy, m.Ready = !m.Dead, !m.Dead && (m.Voter || rng.IntN(6) > 0)
		members[i] = m
	}
	return members
}

func countVoters(members []Member, counts func(Member) bool) int {
	return len(filter(members, func(m Member) bool { return m.Voter && counts(m) }))
}

// TestStepsSettle applies the steps to random clusters, and checks each step and the result.
func TestStepsSettle(t *testing.T) {
	all, dead := func(Member) bool { return true }, func(m Member) bool { return m.Dead }
	for seed := range uint64(3000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		members, minQuorum := randomCluster(rng), uint64(rng.IntN(6))
		check := func(holds bool, rule string) {
			t.Helper()
			if !holds {
				t.Fatalf("seed %d: want that %s, got %+v", seed, rule, members)
			}
		}
		find := func(id string) *Member {
			return &members[slices.IndexFunc(members, func(m Member) bool { return m.ID == id })]
		}
		for steps := 0; ; steps++ {
			step := NextStep(members, minQuorum)
			rng.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
			check(NextStep(members, minQuorum) == step, "the order of the members does not matter")
			if step == (Step{}) {
				break
			}
			check(steps < 2*len(members), "the steps end")
			voters, survivesZones := countVoters(members, all), len(Critical(members)) == 0
			judged := countVoters(members, func(m Member) bool { return m.Dead || m.Zone == "" }) == 0
			spare := find(step.Promote)
			check(!spare.Voter && spare.Ready && spare.Zone != "", "only a spare is promoted")
			spare.Voter = true
			if step.Demote != "" {
				old := find(step.Demote)
				check(old.Voter && !old.Leader && (old.Dead || old.Zone != ""), "the leader and living voters without a zone stay")
				old.Voter = false
			}
			check(countVoters(members, all) >= voters, "the number of voters never drops")
			if judged && survivesZones && uint64(voters) >= minQuorum {
				check(len(Critical(members)) == 0, "a cluster that survives the loss of any zone still does")
			}
		}
		voters, perZone := countVoters(members, all), countByZone(filter(members, func(m Member) bool { return m.Voter }))
		for _, spare := range filter(members, func(m Member) bool { return !m.Voter && m.Ready && m.Zone != "" }) {
			check(countVoters(members, dead) == 0, "no dead voter remains beside a spare")
			check(voters >= MinVoters && uint64(voters) >= minQuorum && voters%2 == 1, "no spare waits while voters are missing")
			check(perZone[spare.Zone] > 0, "each zone with a spare has a voter")
			for _, n := range perZone {
				check(n <= perZone[spare.Zone]+1, "the voters are spread evenly")
			}
		}
	}
}
