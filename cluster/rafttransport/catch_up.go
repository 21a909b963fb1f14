package rafttransport

import "github.com/hashicorp/raft"

// catchUpEntries and catchUpBytes limit how far catchUp extends an append.
const (
	catchUpEntries = 4096
	catchUpBytes   = 1 << 20
)

// catchUp makes the appends to a follower that is behind larger. Each append costs the follower a sync, and
// the library limits it by a number of entries, which must be small because an entry can have a megabyte. A
// follower with a slow disk would fall ever further behind, and a majority that needs it would wait as long.
type catchUp struct {
	getLog      func(index uint64, l *raft.Log) error
	lastIndex   func() uint64
	replicating func(id raft.ServerID, term uint64) bool
}

// extend adds the following entries to args, as far as they are committed.
func (c *catchUp) extend(id raft.ServerID, args *raft.AppendEntriesRequest) {
	c.extendUpTo(id, args, args.LeaderCommitIndex)
}

// extendUpTo adds the following entries up to last. They must be committed or of the request's term, because
// a later leader may have replaced any other. The library reads the follower's progress from the same request.
// A removed member gets nothing more.
func (c *catchUp) extendUpTo(id raft.ServerID, args *raft.AppendEntriesRequest, last uint64) {
	if c == nil || len(args.Entries) == 0 {
		return
	}
	if endOf(args) >= last || !c.replicating(id, args.Term) {
		return
	}
	size := entriesSize(args.Entries)
	for endOf(args) < last && len(args.Entries) < catchUpEntries && size < catchUpBytes {
		next := new(raft.Log)
		if c.getLog(endOf(args)+1, next) != nil {
			return // the library meets the error at its next append
		}
		if next.Index > args.LeaderCommitIndex && next.Term != args.Term {
			return
		}
		args.Entries = append(args.Entries, next)
		size += len(next.Data)
	}
}
