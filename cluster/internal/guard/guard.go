// Package guard decides whether a node may found a cluster, vote or serve. The table in this file lists
// the guards of each decision in their order; founding.go, voting.go and serving.go have the checks.
//
// The checks read evidence that Duplicates and Log gather. Duplicates looks for another process
// that runs as this node, and Log for entries that the node has lost. A third type, ReplacedList,
// keeps the former data directories of other nodes away from the cluster port.
//
// Contract: a guard repairs nothing. Only two have an effect besides their refusal: checkNoRival publishes
// the node's claim, and checkDataDir can stop the node. A decision about a vote waits for no other node.
package guard

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/tokengrove/grove/cluster/internal/discovery"
	"github.com/tokengrove/grove/cluster/internal/health"
	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/internal/readindex"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/seal"
)

// decision is something that a node may do only with the consent of its guards.
type decision uint8

// The decisions, in the order of a node's life.
const (
	acceptInit decision = 0 // let an init wait for its turn
	found      decision = 1 // create a cluster
	restart    decision = 2 // open the log of a member
	vote       decision = 3 // grant a vote
	campaign   decision = 4 // ask for votes
	support    decision = 5 // vote for one candidate, which may be this node
	serve      decision = 6 // begin a client's request
)

// guard is one step of a decision. Either check or allows is set.
type guard struct {
	// check returns the reason to refuse, or nil.
	check func(*Set, question) error
	// allows reports whether the decision is positive without the guards after this one.
	allows func(*Set) bool
}

// guards lists the guards of each decision, in the order in which they run. The first refusal
// decides.
//
// The table leaves out the checks that can only run within a particular step. The start checks the
// keys of the data directory (cluster/open.go), a restart and a join compare the cluster ID
// (packages rejoin and join), and a write checks that it can succeed (cluster/write.go).
var guards = [...][]guard{
	acceptInit: {
		{check: checkUnsealKeys}, // a node with the seal "shamir" has its keys
	},
	found: {
		{check: checkSoleFounder}, // no other process runs as this node
		{check: checkNoRival},     // retry_join names no cluster, and no better claim
		{check: checkDataDir},     // the data directory has not changed since the start
	},
	restart: {
		{check: checkNoConflict}, // the node has not stopped on data that contradicts the cluster's
	},
	vote: { // if several refuse, CheckVote reports the last two first
		{check: checkAdmission},        // the log has reached the node's admission
		{check: checkAcknowledged},     // the log has all entries that the node has acknowledged
		{check: checkSoleProcess},      // no other process runs as this node
		{check: checkCurrentDirectory}, // no other data directory has succeeded this one
	},
	campaign: { // after those of vote
		{check: checkLogWritable}, // no write to the log has failed lately
	},
	support: {
		{check: checkCandidateLog}, // no member has reported entries that the candidate lacks
	},
	serve: {
		{check: checkNotRejoining},     // no other data directory has succeeded this one
		{allows: isOutsideCluster},     // init, join and unseal must reach such a node
		{check: awaitForeignClusters},  // only waits, and only while the node starts
		{check: checkSoleServer},       // no other process runs as this node
		{check: checkNotSecondCluster}, // the node does not belong to another cluster
		{allows: sharesDiskFault},      // no quorum has working disks, and reads need no disk
		{check: checkDisk},             // the node can write its log
		{check: checkHealthMonitor},    // the health monitor knows no fault
	},
}

// question holds the arguments of a decision. It is passed by value, so that a decision allocates
// nothing.
type question struct {
	ctx      context.Context  // of found and serve
	caughtUp bool             // of serve: the node has caught up once since its start
	logEnd   raftlog.Position // of support: the end of the candidate's log
}

// decide runs the guards of d, and returns the first refusal.
func (s *Set) decide(d decision, q question) error {
	for _, g := range guards[d] {
		if g.allows != nil && g.allows(s) {
			return nil
		}
		if g.check == nil {
			continue
		}
		if err := g.check(s, q); err != nil {
			return err
		}
	}
	return nil
}

// Config holds the dependencies of a Set.
type Config struct {
	DataDir    string
	Seal       *seal.Keeper
	Identity   *nodeid.Store
	Raft       *localraft.Handle
	Leader     *leadership.Tracker
	Reads      *readindex.Service
	Health     *health.Monitor
	Discovery  *discovery.Client
	Foreign    *discovery.ForeignWatch
	Duplicates *Duplicates
	Log        *Log
}

// Set holds the guards of one node. It is safe for concurrent use.
type Set struct {
	cfg        Config
	superseded atomic.Bool
}

// New returns the guards of a node.
func New(cfg Config) *Set { return &Set{cfg: cfg} }

// ErrSuperseded means that another data directory has taken this one's place.
var ErrSuperseded = errors.New("this data directory is superseded")

// MarkSuperseded keeps the node from voting and serving for good. It reports whether this call is the
// first one.
func (s *Set) MarkSuperseded() (first bool) { return !s.superseded.Swap(true) }

// IsSuperseded reports whether MarkSuperseded was called.
func (s *Set) IsSuperseded() bool { return s.superseded.Load() }
