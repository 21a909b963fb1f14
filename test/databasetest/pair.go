package databasetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/poll"
	"github.com/tokengrove/grove/test/testservices"
)

// Pair is a real primary with a read-only replica that follows it. Both run until the end of the test.
type Pair struct {
	Primary, Replica *testservices.Database

	t    testing.TB
	kind replication
}

// replication has the steps that differ between the kinds of database.
type replication interface {
	// setApplying decides whether a replica applies the changes that it receives.
	setApplying(replica *testservices.Database, applies bool)
	// mark writes at a primary, and returns the position after that write.
	mark(primary *testservices.Database) string
	// hasApplied fails if the replica will never reach the position.
	hasApplied(replica *testservices.Database, position string) (bool, error)
	switchOver(p *Pair)
}

// Lag keeps the replica from applying changes until EndLag or CatchUp. It still answers.
func (p *Pair) Lag() { p.kind.setApplying(p.Replica, false) }

// EndLag lets the replica apply changes again, and does not wait for them.
func (p *Pair) EndLag() { p.kind.setApplying(p.Replica, true) }

// CatchUp ends any lag, and waits until the replica has applied a new write of the primary. An error means that
// replication has stopped, as it does after a write at a replica of MariaDB.
func (p *Pair) CatchUp() error {
	p.EndLag()
	position := p.kind.mark(p.Primary)
	deadline := time.Now().Add(poll.Patience)
	for range time.Tick(50 * time.Millisecond) {
		if applied, err := p.kind.hasApplied(p.Replica, position); applied || err != nil {
			return err
		}
		if time.Now().After(deadline) {
			break
		}
	}
	return fmt.Errorf("the replica has not reached %s within %s", position, poll.Patience)
}

// SwitchOver exchanges the roles of the servers, and so the two fields, without losing a write. The former primary
// of PostgreSQL restarts. That of MariaDB keeps its sessions, and only read_only keeps them from writing.
func (p *Pair) SwitchOver() {
	p.t.Helper()
	p.mustCatchUp()
	p.kind.switchOver(p)
	p.Primary, p.Replica = p.Replica, p.Primary
	p.mustCatchUp()
}

func (p *Pair) mustCatchUp() {
	p.t.Helper()
	if err := p.CatchUp(); err != nil {
		p.t.Fatal(err)
	}
}
