package guard

import (
	"testing"

	"github.com/tokengrove/grove/cluster/localraft"
)

func TestEachGuardEitherChecksOrAllows(t *testing.T) {
	for d, list := range guards {
		if len(list) == 0 {
			t.Errorf("decision %d: got no guards, want at least one", d)
		}
		for i, g := range list {
			if (g.check == nil) == (g.allows == nil) {
				t.Errorf("guard %d of decision %d: got both or neither of check and allows, want one", i, d)
			}
		}
	}
}

func TestReasonToWithholdAVote(t *testing.T) {
	for name, c := range map[string]struct {
		joinIndex                        uint64
		comparing, duplicate, superseded bool
		want                             error
	}{
		"none":                         {},
		"before the admission":         {joinIndex: 7, want: errLacksEntries},
		"during the comparison":        {comparing: true, want: errLacksEntries},
		"a duplicate":                  {duplicate: true, want: errDuplicateVoter},
		"a duplicate with a short log": {joinIndex: 7, duplicate: true, want: errDuplicateVoter},
		"superseded":                   {superseded: true, want: errSupersededVoter},
		"all at once":                  {joinIndex: 7, duplicate: true, superseded: true, want: errSupersededVoter},
	} {
		log := &Log{cfg: LogConfig{Raft: localraft.New(localraft.Config{})}}
		log.SetJoinIndex(c.joinIndex)
		if c.comparing {
			log.ExpectComparison()
		}
		duplicates := new(Duplicates)
		if c.duplicate {
			duplicates.found.Store(new(duplicate))
		}
		s := New(Config{Log: log, Duplicates: duplicates})
		if c.superseded {
			s.MarkSuperseded()
		}
		if got := s.CheckVote(); got != c.want || s.MayVote() != (c.want == nil) {
			t.Errorf("%s: got %v, and MayVote %t, want %v", name, got, s.MayVote(), c.want)
		}
		if got := testing.AllocsPerRun(10, func() { s.MayVote() }); got != 0 {
			t.Errorf("%s: got %v allocations, want none", name, got)
		}
	}
}
