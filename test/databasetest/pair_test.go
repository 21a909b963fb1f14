package databasetest

import (
	"testing"

	"github.com/tokengrove/grove/test/testservices"
)

func TestPairLagsAndSwitchesOver(t *testing.T) {
	for name, start := range map[string]func(testing.TB) *Pair{
		"postgresql": func(t testing.TB) *Pair { return ReplicatePostgreSQL(t, testservices.NewPostgreSQL(t).Database) },
		"mariadb":    func(t testing.TB) *Pair { return ReplicateMariaDB(t, testservices.NewMariaDB(t)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := start(t)
			for range 2 {
				p.Lag()
				if applied, _ := p.kind.hasApplied(p.Replica, p.kind.mark(p.Primary)); applied {
					t.Error("a replica that lags has applied a write")
				}
				p.SwitchOver()
			}
			if kind, canWrite := p.kind.(mariaDBReplication); canWrite {
				kind.run(p.Replica, `CREATE USER stray`)
				if p.CatchUp() == nil {
					t.Error("got no error, want one after a write at the replica")
				}
			}
		})
	}
}
