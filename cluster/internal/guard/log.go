package guard

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/internal/readindex"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/task"
)

// LogConfig holds the dependencies of a Log.
type LogConfig struct {
	Logger     hclog.Logger
	Tasks      *task.Group
	DataDir    string
	Identity   *nodeid.Store
	Raft       *localraft.Handle
	Info       *nodeinfo.Client
	Reads      *readindex.Service
	Duplicates *Duplicates
	// ProbeTimeout is how long a member may take to answer a probe.
	ProbeTimeout time.Duration
}

// Log knows which entries the node's log must have before the node may vote, and what the other
// members have reported about their logs. It is safe for concurrent use.
type Log struct {
	cfg       LogConfig
	joinIndex atomic.Uint64 // the leader's last index when it admitted this node
	missing   missingEntries
	members   memberLogs
}

// NewLog returns the Log of a node that is being opened.
func NewLog(cfg LogConfig) *Log {
	l := &Log{cfg: cfg}
	l.joinIndex.Store(cfg.Identity.CurrentLocked().JoinIndex)
	return l
}

// SetJoinIndex prevents this node from voting until its log reaches the index of its admission.
func (l *Log) SetJoinIndex(index uint64) { l.joinIndex.Store(index) }

// CaughtUpSinceJoin reports whether the log has reached the index at which the node was admitted.
//
// A node that returns under its old ID without its log has forgotten its votes and the entries it
// acknowledged. The leader demotes it before admitting it. But while the node replays older
// entries, it sees itself as a voter again. If it voted then, one term could get two leaders. Once
// it has the demotion entry, it refuses every candidate that lacks this entry. Such a candidate
// cannot win, because the entry is committed.
func (l *Log) CaughtUpSinceJoin() bool {
	r := l.cfg.Raft.Get()
	if l.joinIndex.Load() == 0 {
		return true
	}
	return r != nil && r.LastIndex() >= l.joinIndex.Load()
}

// missingEntries tracks entries that this node has acknowledged and lost.
type missingEntries struct {
	until     atomic.Pointer[raftlog.Position] // the former end of the log, or nil
	comparing atomic.Bool                      // true during the first round of CompareWithMembers
	// compared is closed after that round. It is nil if no comparison is needed.
	compared chan struct{}
}

// SetMissingEntries prevents this node from voting until its log reaches until.
func (l *Log) SetMissingEntries(until raftlog.Position) {
	if until == (raftlog.Position{}) {
		return
	}
	for { // several members can report a loss at the same time
		known := l.missing.until.Load()
		if known != nil && !known.Behind(until) {
			return
		}
		if l.missing.until.CompareAndSwap(known, &until) {
			break
		}
	}
	l.cfg.Logger.Warn("this node has lost log entries that it had acknowledged: "+
		"it neither votes nor leads until it has them again", "until", until.Index)
}

// hasAcknowledgedEntries reports whether the log has everything that this node has acknowledged.
func (l *Log) hasAcknowledgedEntries() bool {
	until := l.missing.until.Load()
	if until == nil {
		return !l.missing.comparing.Load()
	}
	r := l.cfg.Raft.Get()
	if r == nil {
		return false
	}
	// Entries of a later term come from a leader that was elected without this node, and therefore
	// has all committed entries. If the term is unknown, only the index is compared.
	end := raftlog.Position{Term: until.Term, Index: r.LastIndex()}
	if until.Term > 0 {
		end.Term = localraft.LastLogTerm(r)
	}
	if end.Behind(*until) {
		return false
	}
	if l.missing.until.CompareAndSwap(until, nil) {
		l.cfg.Logger.Info("this node has recovered its lost log entries and votes again", "until", until.Index)
	}
	return !l.missing.comparing.Load()
}
