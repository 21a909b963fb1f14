package repair

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/replica"
)

// Conflict is a way in which a node's data contradicts the cluster's. A node that finds a conflict
// stops. After a restart it would not notice the conflict in time, so it writes a file that keeps
// it from starting until an operator has decided.
type Conflict struct {
	file   string // in the data directory; holds the cause
	remedy string // ends the messages
}

var (
	// LogConflict means that the leader's log contradicts a committed entry of this node. The nodes
	// that elected the leader had lost that entry. Raft would overwrite it, and with it the last
	// record of an acknowledged write.
	LogConflict = Conflict{"log-conflict", "Other nodes have lost acknowledged writes, " +
		"as happens when an older copy of a data directory is put back, and revoked tokens may work again. " +
		"To continue with this node's state, recover from it alone (docs/cluster.md, \"An older copy of a data " +
		"directory\"). To continue with the cluster's state, start this node anew. " + disk.SetAsideAdvice}

	// StateConflict means that the state hash differs from the majority's, so the node may accept
	// revoked tokens.
	StateConflict = Conflict{"state-conflict", "See docs/cluster.md, \"Checking that the nodes agree\". " +
		disk.SetAsideAdvice}

	conflicts = []Conflict{LogConflict, StateConflict}
)

// Stop records the conflict in the data directory dir, and stops the node. It deletes no data.
func (c Conflict) Stop(r *replica.Replica, dir string, cause error) {
	if r.Err() != nil {
		return
	}
	err := disk.WriteFile(filepath.Join(dir, c.file), []byte(cause.Error()))
	r.Stop(errors.Join(fmt.Errorf("%w. %s", cause, c.remedy), err))
}

// CheckNoConflict returns an error if the node has stopped on a conflict, unless peers.json
// requests a recovery.
func CheckNoConflict(dir string) error {
	if _, err := os.Stat(peersFile(dir)); err == nil {
		return nil
	}
	for _, c := range conflicts {
		file := filepath.Join(dir, c.file)
		cause, err := os.ReadFile(file)
		if err == nil {
			return fmt.Errorf("%s: %s. %s", file, cause, c.remedy)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// clearConflicts lets the node start again after a recovery.
func clearConflicts(dir string) error {
	for _, c := range conflicts {
		if err := os.Remove(filepath.Join(dir, c.file)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return disk.SyncDir(dir)
}
