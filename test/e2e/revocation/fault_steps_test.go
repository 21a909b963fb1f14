package revocation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/poll"
	"github.com/tokengrove/grove/test/testservices"
)

func (r *run) addServer(d *testservices.Database) *server {
	s := &server{Database: d, name: fmt.Sprintf("server %d", len(r.servers)+1)}
	r.servers = append(r.servers, s)
	return s
}

// administer runs statements as the superuser, and returns the first column of the last one.
func (r *run) administer(s *server, statements ...string) []string {
	column, err := r.dialect.administer(s.Database, statements...)
	r.must(err)
	return column
}

// addFault records a server's fault with its repair.
func (r *run) addFault(s *server, f fault, repair func()) {
	s.fault = f
	r.logf("%s is %s", s.name, f)
	r.repairs = append(r.repairs, func() {
		repair()
		s.fault = ""
		r.logf("repair: %s was %s", s.name, f)
	})
}

func (r *run) repairOne() {
	i := r.rng.IntN(len(r.repairs))
	r.repairs[i]()
	r.repairs = slices.Delete(r.repairs, i, i+1)
}

func (r *run) pause() {
	s := pick(r.rng, r.workingServers())
	s.Pause()
	r.addFault(s, paused, s.Resume)
}

// cutOff keeps Grove from a server, at which the users still log in.
func (r *run) cutOff() {
	s := pick(r.rng, r.workingServers())
	if r.oneIn(2) {
		r.logf("the network delivers nothing until the repair")
		r.addFault(s, cutOff, s.relay.hold())
	} else {
		r.logf("the network resets all connections")
		r.addFault(s, cutOff, s.relay.reset())
	}
}

func (r *run) turnReadOnly() { r.makeReadOnly(pick(r.rng, r.workingServers())) }

func (r *run) makeReadOnly(s *server) {
	r.administer(s, r.dialect.readOnly(r.t)...)
	r.addFault(s, readOnly, func() { r.administer(s, r.dialect.writable...) })
}

// move gives the connection the address of a copy. The old server goes on, turns read-only, or is shut down for good.
func (r *run) move() {
	old := r.present
	// Grove cannot know of the copy before the connection names it, so the old server confirms nothing until then.
	release := old.relay.hold()
	if r.hasLiveLease() && r.oneIn(3) {
		r.revokeOne(pick(r.rng, r.liveLeases()), false) // this attempt begins before the move, and ends after it
	}
	r.administer(old, r.dialect.flush)
	s := r.addServer(old.Copy(r.t))
	r.administer(s, r.dialect.writable...)
	r.logf("%s is a copy of %s", s.name, old.name)
	r.connect(s)
	release()
	if !old.works() {
		return
	}
	switch r.rng.IntN(3) {
	case 0:
		r.makeReadOnly(old)
	case 1:
		if old.partner != nil {
			return // its replica would keep the users for ever
		}
		old.Stop()
		r.addFault(old, shutDown, func() { r.forgetAddress(old) })
	}
}

// forgetAddress tells Grove that a server is gone for good. A server binary without that route may ignore it.
func (r *run) forgetAddress(s *server) {
	number := fmt.Sprint(slices.Index(r.addresses, s.relay))
	r.await("Grove forgets an address", func() error {
		response := r.call(patience, http.MethodPost, "database/forget-address/shop", r.cluster.Root, object{"number": number})
		r.logf("forget the address %s: %s", number, describe(response))
		if response.Status == 0 || response.Status/100 == 5 {
			return errors.New(describe(response))
		}
		return nil // after a refusal, the revocations must end all the same
	})
	s.retired = true
}

func (r *run) loseNode() {
	n := pick(r.rng, r.cluster.Nodes)
	if r.oneIn(2) {
		n = r.leader()
	}
	if r.oneIn(2) {
		r.freeze(n, func() {})
	} else {
		r.kill(n)
	}
}

func (r *run) leader() (n *grovetest.Node) {
	r.await("a node leads", func() error {
		if n = r.cluster.Leader(r.t.Context()); n == nil {
			return errors.New("none does")
		}
		return nil
	})
	r.logf("%s leads", n.Name)
	return n
}

// freeze stops a node until its repair, which then calls thawed.
func (r *run) freeze(n *grovetest.Node, thawed func()) {
	n.Signal(syscall.SIGSTOP)
	r.addLoss(n, "frozen", func() {
		n.Signal(syscall.SIGCONT)
		thawed()
	})
}

func (r *run) kill(n *grovetest.Node) {
	n.Kill()
	r.addLoss(n, "killed", func() { r.must(n.Start()) })
}

func (r *run) addLoss(n *grovetest.Node, how string, revive func()) {
	r.lost = n
	r.logf("%s is %s", n.Name, how)
	r.repairs = append(r.repairs, func() {
		revive()
		r.awaitWithin(poll.Patience, n.Name+" serves again", func() error {
			if !r.cluster.Serves(r.t.Context(), n) {
				return errors.New("it does not")
			}
			return nil
		})
		r.lost = nil
		r.logf("repair: %s was %s", n.Name, how)
	})
}

// loseNodeInTransaction silences a connection in the middle of a creation or a revocation. The server never learns
// that its client is gone. Without a repair, the other nodes must go on to issue and revoke users.
func (r *run) loseNodeInTransaction() {
	role := r.dialect.roles[0]
	victims := []*lease{r.issueOf(role, longTTL)}
	n := pick(r.rng, r.cluster.Nodes)
	var t *trap
	if r.oneIn(3) {
		victims = append(victims, r.issueOf(role, longTTL))
		n = r.leader()
		t = r.present.relay.setTrap(r.dialect.revoking)
		r.revokeOne(victims[1], false)
	} else {
		holder := r.anyToken()
		t = r.present.relay.setTrap(r.dialect.creating)
		var request sync.WaitGroup
		defer request.Wait()
		ctx, cancel := context.WithCancel(r.t.Context())
		defer cancel()
		// checkNoAccountIsLeft judges the user of this request.
		request.Go(func() { n.Call(ctx, http.MethodGet, "database/creds/"+role.name, holder.value, nil) })
	}
	select {
	case <-t.sprung:
		r.logf("the connection of %s falls silent after %s", n.Name, t.pattern)
	case <-time.After(promisedTime):
		r.failf("%s has sent no statement with %s", n.Name, t.pattern)
	}
	r.lastUnanswered = time.Now()
	switch r.rng.IntN(3) {
	case 0:
		r.freeze(n, t.release)
	case 1:
		r.kill(n)
	}
	r.revokeOne(victims[0], false)
	r.awaitLockOut("a node that is lost inside a transaction blocks no revocation", victims...)
	r.issueOf(role, longTTL)
}
