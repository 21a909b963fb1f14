// Package ceremony keeps the attempts of root generations and rekeys in the memory of the voters. It
// treats an attempt as opaque bytes under a name.
//
// Contract: nothing reaches the log or a disk. The leader orders all changes, and acknowledges one when
// a majority of the voters holds a copy. A new leader continues with the newest copy of a majority. If
// restarts have left fewer copies, all attempts end, because the remaining copies may predate a
// cancellation. They also end if the configuration has changed since the newest copy, because a majority
// of other voters may have acknowledged the cancellation.
//
// # Decisions
//
// Any node changes an attempt by a compare-and-swap at the leader. If attempts were in the log,
// their one-time passwords would reach disks and backups, and unauthenticated clients could write
// entries.
package ceremony

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// copyTimeout is how long the leader waits for a voter.
const copyTimeout = 5 * time.Second

// Config holds the dependencies of a Store. All fields are required.
type Config struct {
	Tasks *task.Group
	Raft  *localraft.Handle
	// CallLeader repeats a call whose outcome is unknown.
	CallLeader func(ctx context.Context, kind byte, arg []byte) ([]byte, error)
	CallMember func(ctx context.Context, member raft.Server, kind byte, arg []byte) ([]byte, error)
	// ConfigurationIndex returns an index after which no change of the configuration is committed.
	ConfigurationIndex func(ctx context.Context) (uint64, error)
}

// Store is the part of one node. It is safe for concurrent use.
type Store struct {
	cfg Config
	own holder

	swapping   task.Semaphore // held while the leader serves a swap; it guards replicated
	replicated bool           // a majority has acknowledged the own copy
}

// New returns a Store without a copy.
func New(cfg Config) *Store { return &Store{cfg: cfg, swapping: make(task.Semaphore, 1)} }

// swapRequest is the argument of rpc.CallSwapCeremony. The JSON names are part of the wire format.
type swapRequest struct {
	ID   string `json:"id"` // lets the leader recognize a repetition
	Name string `json:"name"`
	Old  []byte `json:"old"`
	New  []byte `json:"new"`
}

// Swap returns the attempt with a name, and replaces it with next if it equals old. An empty attempt is
// none, so Swap only reads if old and next are nil.
func (s *Store) Swap(ctx context.Context, name string, old, next []byte) (found []byte, err error) {
	arg, _ := json.Marshal(swapRequest{rand.Text(), name, old, next}) // it holds only texts and bytes
	found, err = s.cfg.CallLeader(ctx, rpc.CallSwapCeremony, arg)
	if err != nil && !bytes.Equal(old, next) {
		return nil, fsm.Errorf(fsm.OutcomeUnknown, "the step may have taken effect, so read the attempt: %v", err)
	}
	return found, err
}

// ServeSwap serves rpc.CallSwapCeremony on the leader.
func (s *Store) ServeSwap(ctx context.Context, arg []byte) ([]byte, error) {
	var rq swapRequest
	if err := json.Unmarshal(arg, &rq); err != nil {
		return nil, rpc.RefusedError("malformed step of a ceremony")
	}
	select {
	case s.swapping <- struct{}{}:
		defer s.swapping.Release()
	case <-ctx.Done():
		return nil, rpc.ErrBusy
	}
	term := s.cfg.Raft.CurrentTerm()
	c, err := s.currentCopy(ctx, term)
	if err != nil {
		return nil, err
	}
	found := c.Attempts[rq.Name]
	switch {
	case found.Writer == rq.ID:
		found.Value = rq.Old
	case bytes.Equal(found.Value, rq.Old) && !bytes.Equal(rq.Old, rq.New):
		attempts := map[string]entry{}
		maps.Copy(attempts, c.Attempts)
		attempts[rq.Name] = entry{Value: rq.New, Writer: rq.ID}
		c.Attempts, s.replicated = attempts, false
	}
	if !s.replicated {
		next := attemptsCopy{Term: term, Sequence: c.Sequence + 1, Index: s.cfg.Raft.CommitIndex(), Attempts: c.Attempts}
		if err := s.replicate(ctx, next); err != nil {
			return nil, err
		}
	}
	return found.Value, nil
}

// currentCopy returns the attempts for the leader of term. At first it takes them over from the voters.
func (s *Store) currentCopy(ctx context.Context, term uint64) (attemptsCopy, error) {
	newest, err := s.own.exchange(copyRequest{Term: term}, term)
	if err != nil || !s.cfg.Raft.LeadsInTerm(term) {
		return attemptsCopy{}, rpc.ErrNotLeader
	} else if newest.Term == term {
		return newest, nil
	}
	s.replicated = false
	voters, need := s.cfg.Raft.OtherVoters()
	missing := need
	if !newest.exists() {
		missing++
	}
	for replies, left := s.callVoters(voters, copyRequest{Term: term}), len(voters); missing > 0 && left > 0; left-- {
		c, err := receive(ctx, replies)
		if err != nil {
			continue
		}
		if need--; c.exists() {
			missing--
		}
		if c.isNewerThan(newest) {
			newest = c
		}
	}
	if need > 0 || ctx.Err() != nil {
		return attemptsCopy{}, rpc.ErrBusy
	}
	switch configuration, err := s.cfg.ConfigurationIndex(ctx); {
	case err != nil:
		return attemptsCopy{}, rpc.ErrBusy
	case missing > 0, newest.Index < configuration:
		return attemptsCopy{}, nil
	}
	return newest, nil
}

// replicate makes c the own copy, and waits until a majority of the voters holds it.
func (s *Store) replicate(ctx context.Context, c attemptsCopy) error {
	rq := copyRequest{Term: c.Term, Copy: c}
	if _, err := s.own.exchange(rq, s.cfg.Raft.CurrentTerm()); err != nil {
		return err
	}
	voters, need := s.cfg.Raft.OtherVoters()
	for replies, left := s.callVoters(voters, rq), len(voters); need > 0 && left > 0; left-- {
		if _, err := receive(ctx, replies); err == nil {
			need--
		}
	}
	if s.replicated = need <= 0; !s.replicated {
		return fmt.Errorf("the attempt has not reached a majority of the voters: %d more are needed", need)
	}
	return nil
}

// reply is the outcome of one rpc.CallCopyCeremonies.
type reply struct {
	held attemptsCopy
	err  error
}

// callVoters yields one reply for each voter. The calls outlive the request, so that slow voters get
// their copies too.
func (s *Store) callVoters(voters []raft.Server, rq copyRequest) <-chan reply {
	arg, _ := json.Marshal(rq) // it holds only texts, bytes and numbers
	replies := make(chan reply, len(voters))
	for _, voter := range voters {
		if !s.cfg.Tasks.Go(func() { replies <- s.callVoter(voter, arg) }) {
			replies <- reply{err: context.Canceled}
		}
	}
	return replies
}

func (s *Store) callVoter(voter raft.Server, arg []byte) (r reply) {
	ctx, cancel := context.WithTimeout(s.cfg.Tasks.Context(), copyTimeout)
	defer cancel()
	out, err := s.cfg.CallMember(ctx, voter, rpc.CallCopyCeremonies, arg)
	if r.err = err; err == nil {
		r.err = json.Unmarshal(out, &r.held)
	}
	return r
}

func receive(ctx context.Context, replies <-chan reply) (attemptsCopy, error) {
	select {
	case r := <-replies:
		return r.held, r.err
	case <-ctx.Done():
		return attemptsCopy{}, ctx.Err()
	}
}

// ServeCopy serves rpc.CallCopyCeremonies on a voter.
func (s *Store) ServeCopy(ctx context.Context, arg []byte) ([]byte, error) {
	if from := rpc.CallerOf(ctx); !s.cfg.Raft.HasServer(from) {
		return nil, rpc.RefusedError(fmt.Sprintf("node %s is not a member of the cluster", from))
	}
	var rq copyRequest
	if err := json.Unmarshal(arg, &rq); err != nil {
		return nil, rpc.RefusedError("malformed copy of the ceremonies")
	}
	held, err := s.own.exchange(rq, s.cfg.Raft.CurrentTerm())
	if err != nil {
		return nil, err
	}
	return json.Marshal(held)
}
