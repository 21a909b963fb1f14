package guard

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/fsm"
)

// loggedDirectories tracks the data directory of each node through the log entries that are not
// applied yet.
type loggedDirectories struct {
	known   []fsm.Incarnation
	current map[string]string // by node ID; a removed node has none
}

func directoriesOf(ms *fsm.Membership) *loggedDirectories {
	d := &loggedDirectories{known: ms.FormerIncarnations(), current: map[string]string{}}
	for _, in := range ms.Incarnations() {
		d.admit(in)
	}
	return d
}

func (d *loggedDirectories) admit(in fsm.Incarnation) {
	d.known = append(d.known, in)
	d.current[in.Node] = in.ID
}

// replacedInLog returns the replaced directories. It follows the entries after index applied, up to
// the last change of Raft's configuration. It ignores later admissions, which may be uncommitted.
// That is safe, because a new directory votes only after the configuration change that promotes it.
func (d *loggedDirectories) replacedInLog(log raft.LogStore, applied uint64) ([]fsm.Incarnation, error) {
	first, err := log.FirstIndex()
	if err != nil {
		return nil, err
	}
	last, err := log.LastIndex()
	if err != nil {
		return nil, err
	}
	settled := maps.Clone(d.current)
	known := len(d.known)
	for index := max(first, applied+1); index <= last; index++ {
		var l raft.Log
		if err := log.GetLog(index, &l); err != nil {
			return nil, fmt.Errorf("reading entry %d: %w", index, err)
		}
		switch l.Type {
		case raft.LogCommand:
			d.follow(l.Data)
		case raft.LogConfiguration:
			settled, known = maps.Clone(d.current), len(d.known)
		}
	}
	return slices.DeleteFunc(d.known[:known], func(in fsm.Incarnation) bool {
		removed := settled[in.Node] == ""
		current := settled[in.Node] == in.ID
		return removed || current
	}), nil
}

// follow records the admissions and removals in an entry. It ignores decoding errors, because the
// replica reports a malformed entry.
func (d *loggedDirectories) follow(entry []byte) {
	e, _ := fsm.DecodeEntry(entry)
	for _, g := range e.Groups {
		for _, item := range g.Items {
			if item.Kind != fsm.KindAdmitNode && item.Kind != fsm.KindAnnounceMember {
				continue
			}
			command, _ := fsm.DecodeCommand(item.Kind, item.Body)
			switch c := command.(type) {
			case *fsm.AdmitNode:
				d.admit(c.Node)
			case *fsm.AnnounceMember:
				if c.Removed {
					delete(d.current, c.Member.ID)
				}
			}
		}
	}
}
