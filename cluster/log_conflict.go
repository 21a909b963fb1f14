package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tokengrove/grove/cluster/disk"
)

// A leader whose log contradicts a committed entry was elected by nodes that had lost that entry.
// Raft would overwrite it, and with it the last record of an acknowledged write. The node stops
// instead. A restarted node does not know its former commit index, so a file keeps it from starting
// until an operator has chosen one of the two histories.

func conflictFile(dir string) string { return filepath.Join(dir, "log-conflict") }

// conflictRemedy ends the messages about a conflict.
const conflictRemedy = "Other nodes have lost acknowledged writes, " +
	"as happens when an older copy of a data directory is put back, and revoked tokens may work again. " +
	"To continue with the cluster's state, empty this node's data directory. To continue with this node's state, " +
	"recover from it alone " +
	"(docs/cluster.md, \"An older copy of a data directory\")"

// stopOnConflict stops the node and keeps its log.
func (rr *raftRunner) stopOnConflict(conflict error) {
	if rr.replica.Err() != nil {
		return
	}
	err := disk.WriteFile(conflictFile(rr.cfg.DataDir), []byte(conflict.Error()))
	rr.replica.Stop(errors.Join(fmt.Errorf("%w. %s", conflict, conflictRemedy), err))
}

// checkNoConflict returns an error if the node has stopped on a conflict, unless peers.json
// requests a recovery.
func checkNoConflict(dir string) error {
	conflict, err := os.ReadFile(conflictFile(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if _, err := os.Stat(peersFile(dir)); err == nil {
		return nil
	}
	return fmt.Errorf("%s: %s. %s", conflictFile(dir), conflict, conflictRemedy)
}

// clearConflict lets the node start again after a recovery.
func clearConflict(dir string) error {
	if err := os.Remove(conflictFile(dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return disk.SyncDir(dir)
}
