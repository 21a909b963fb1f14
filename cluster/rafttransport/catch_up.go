package rafttransport

import "github.com/hashicorp/raft"

// catchUpEntries and catchUpBytes limit how far catchUp extends an append.
const (
	catchUpEntries = 4096
	catchUpBytes   = 1 << 20
)

// catchUp enlarges the appends to a follower that is behind. Each append costs the follower a sync,
// and the library limits an append by a number of entries, which must be small because an entry can
// have a megabyte. With such small appends, a follower with a slow disk would fall ever further
// behind, and so would the commits that need it for a majority.
type catchUp struct {
	getLog      func(index uint64, l *raft.Log) error
	lastIndex   func() uint64
	replicating func(id raft.ServerID, term uint64) bool
}

// extend adds the following entries to args, as far as they are committed.
func (c *catchUp) extend(id raft.ServerID, args *raft.AppendEntriesRequest) {
	c.extendUpTo(id, args, args.LeaderCommitIndex)
}

// extendUpTo adds the following entries to args, up to index last. Each must be committed or of the
// request's term, because a later leader may have replaced any other entry. args is changed in
// place, because the library derives the follower's progress from it. Nothing is added for a
// removed member, or after this node's term as leader.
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
