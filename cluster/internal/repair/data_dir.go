package repair

import (
	"errors"
	"fmt"
	"os"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/internal/datadir"
)

// LockDataDir locks a data directory, and checks that this process can use all of the node's files.
// The caller closes the lock.
func LockDataDir(dir string) (*datadir.Lock, error) {
	lock, err := datadir.Acquire(dir)
	if err != nil {
		return nil, err
	}
	if _, err := checkFiles(lock); err != nil {
		return nil, errors.Join(lock.TranslateError(err), lock.Close())
	}
	return lock, nil
}

// withStoppedNode calls change with the path of an existing data directory that no node uses.
func withStoppedNode(dir string, change func(path string) error) error {
	if _, err := os.Stat(dir); err != nil { // the lock would create it
		return fmt.Errorf("data directory: %w", err)
	}
	lock, err := LockDataDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(lock.TranslateError(change(lock.Path())), lock.Close())
}

// checkFiles returns an error if the node must not start on the directory. Otherwise it makes the node's
// files private, and returns the names of those for which that fails.
func checkFiles(lock *datadir.Lock) (exposed []string, err error) {
	if err := lock.Check(); err != nil {
		return nil, err
	}
	if err := datadir.CheckAccess(lock.Path()); err != nil {
		return nil, err
	}
	return datadir.Restrict(lock.Path())
}

// PrepareFiles readies the locked directory for a start.
func PrepareFiles(lock *datadir.Lock, log hclog.Logger) error {
	exposed, err := checkFiles(lock)
	if err != nil {
		return err
	}
	// Other users can often access the directory itself if it is a mounted volume. That is safe
	// unless they can replace files in it.
	if len(exposed) > 0 && exposed[0] == "." {
		log.Warn("the data directory belongs to another user and is accessible to others: "+
			"use a subdirectory as the path", "path", lock.ConfiguredPath())
		exposed = exposed[1:]
	}
	if len(exposed) > 0 {
		log.Warn("other users can access files of this node, and it cannot change their modes: "+
			"give the files to its user, or run `chmod go=` on them", "path", lock.ConfiguredPath(), "files", exposed)
	}
	if kept := datadir.Kept(lock.Path()); len(kept) > 0 {
		log.Warn("files that were set aside are still there, and a seal that was added later does not "+
			"encrypt them: delete them when you no longer need them", "path", lock.ConfiguredPath(), "folders", kept)
	}
	datadir.RemoveLeftovers(lock.Path())
	return nil
}
