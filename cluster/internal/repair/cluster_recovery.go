package repair

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/replica"
)

// A cluster cannot elect a leader after it has lost its majority permanently, or after all nodes
// have changed their addresses at once: Raft dials the addresses in its configuration, and only a
// leader can change them. An operator then lists the new members in raft/peers.json, as with Vault.
// Each listed node adopts that configuration at its next start.
//
// raft.RecoverCluster treats the node's whole log as committed. If several nodes did that, a node
// with more entries than the next leader would diverge. Therefore raft.RecoverCluster gets the log
// only up to the last configuration change. Later entries stay in the log, and the next election
// decides about them as usual. A sole survivor commits all of them.
//
// One risk remains: a configuration change that was in flight counts as committed. If a node
// without it becomes the leader, the next consistency check finds the difference.

// RecoveryTermIncrement is added to the term by a recovery. Raft considers two entries with the
// same index and term identical. A partitioned survivor does not know the terms in which the lost
// nodes led, and must not reuse them, because a lost disk may reappear.
const RecoveryTermIncrement = 1_000_000

var errNothingToRecover = errors.New("this node has no data to recover. " +
	"Delete the file so that the node joins as a new member")

// requestedMembers returns the validated content of peers.json, and whether the file exists.
func (svc *Service) requestedMembers() (to raft.Configuration, requested bool, err error) {
	b, err := svc.readPeersFile()
	if errors.Is(err, fs.ErrNotExist) {
		return to, false, nil
	}
	if err == nil && svc.cfg.Identity.CurrentLocked().Bootstrapping {
		err = errNothingToRecover
	}
	if err == nil {
		to, err = parsePeers(b, raft.ServerID(svc.cfg.Raft.ID()))
	}
	if err == nil {
		err = checkOwnAddress(to.Servers, svc.cfg.Raft.ID(), svc.cfg.Raft.Addr())
	}
	if err != nil {
		return to, false, svc.refuseRecovery(err)
	}
	return to, true, nil
}

func (svc *Service) refuseRecovery(why error) error {
	return fmt.Errorf("nothing was recovered: %s: %w", peersFile(svc.cfg.DataDir), why)
}

// RecoverCluster makes the servers in peers.json the Raft configuration, if the file exists. It
// gives up lost entries only when the recovery has succeeded, and deletes the file last, so a crash
// repeats the recovery. The caller holds the identity lock, and Raft is not running yet.
func (svc *Service) RecoverCluster(
	c *raft.Config, store *raftlog.Store, snaps raft.SnapshotStore, trans raft.Transport,
) error {
	file := peersFile(svc.cfg.DataDir)
	to, requested, err := svc.requestedMembers()
	if err != nil || !requested {
		return err
	}
	last, err := svc.lastConfigurationIndex(store, snaps)
	if err == nil {
		err = svc.keepSetAside()
	}
	if err != nil {
		return svc.refuseRecovery(err)
	}
	svc.cfg.Logger.Warn("recovering the Raft configuration from peers.json", "file", file, "servers", to.Servers)
	// The recovery writes a snapshot from a temporary replica, and the node's own replica later
	// starts from that snapshot. raft.RecoverCluster never releases the snapshot that it takes, so
	// the replica that it has used could not install another one.
	scratch := replica.New(replica.Config{
		Logger: svc.cfg.Logger, DataDir: svc.cfg.DataDir, Closing: svc.cfg.Tasks.Done(),
		Spawn: func(func()) bool { return false },
	})
	if err := raft.RecoverCluster(c, scratch, truncatedLog{store, last}, store, snaps, trans, to); err != nil {
		return fmt.Errorf("recovering with %s: %w", file, err)
	}
	err = errors.Join(svc.advanceTerm(store, to), clearConflicts(svc.cfg.DataDir), store.GiveUpMissing())
	if err != nil {
		return fmt.Errorf("recovering with %s: %w", file, err)
	}
	if err := errors.Join(os.Remove(file), disk.SyncDir(filepath.Dir(file))); err != nil {
		return fmt.Errorf("the cluster was recovered, but peers.json could not be deleted: delete it, "+
			"or every start repeats the recovery: %w", err)
	}
	svc.cfg.Logger.Warn("recovered the Raft configuration and deleted peers.json. "+
		"Former members that it did not list must move their data directories aside once this cluster serves",
		"file", file, "servers", to.Servers)
	return nil
}

// lastConfigurationIndex returns the index of the last configuration entry, or the end of the
// latest snapshot if no such entry follows it.
func (svc *Service) lastConfigurationIndex(store *raftlog.Store, snaps raft.SnapshotStore) (uint64, error) {
	last, err := store.LastIndex()
	if err != nil {
		return 0, err
	}
	kept, err := snaps.List()
	if err != nil {
		return 0, err
	}
	if last == 0 && len(kept) == 0 {
		return 0, errNothingToRecover
	}
	var snapshot uint64
	if len(kept) > 0 {
		snapshot = kept[0].Index
	}
	for at := last; at > snapshot; at-- {
		var l raft.Log
		if err := store.GetLog(at, &l); err != nil {
			return 0, fmt.Errorf("reading entry %d: %w", at, err)
		}
		if l.Type == raft.LogConfiguration {
			return at, nil
		}
	}
	return min(snapshot, last), nil
}

// truncatedLog hides the entries after last.
type truncatedLog struct {
	*raftlog.Store
	last uint64
}

// LastIndex implements raft.LogStore.
func (l truncatedLog) LastIndex() (uint64, error) { return l.last, nil }

// advanceTerm adds RecoveryTermIncrement to the term. It also clears the JoinIndex of a sole voter,
// because no other voter can rely on its earlier votes.
func (svc *Service) advanceTerm(store *raftlog.Store, to raft.Configuration) error {
	term, err := store.GetUint64([]byte("CurrentTerm"))
	if err == nil {
		err = store.SetUint64([]byte("CurrentTerm"), term+RecoveryTermIncrement)
	}
	if err != nil {
		return err
	}
	id := svc.cfg.Identity.CurrentLocked()
	if svc.hasOtherVoter(to) || id.JoinIndex == 0 {
		return nil
	}
	id.JoinIndex = 0
	if err := svc.cfg.Identity.SaveLocked(id); err != nil {
		return err
	}
	svc.cfg.Votes.SetJoinIndex(0)
	return nil
}

// peersFormatHint describes the file format in error messages.
const peersFormatHint = `The file has every server that is to be a member: [{"id": "NODE_ID", "address": ` +
	`"HOST:PORT", "non_voter": false}, …]`

// checkOwnAddress refuses a list that gives this node a port other than its cluster port, such as
// the API port. Peers could not reach it. Hosts are not compared, because a host can have several
// names.
func checkOwnAddress(servers []raft.Server, id, addr string) error {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("the cluster address of this node: %w", err)
	}
	for _, s := range servers {
		_, listedPort, _ := net.SplitHostPort(string(s.Address))
		if string(s.ID) == id && listedPort != port {
			return fmt.Errorf("the address of this node, %s, is %s in the list, but its cluster address is %s. %s",
				s.ID, s.Address, addr, peersFormatHint)
		}
	}
	return nil
}
