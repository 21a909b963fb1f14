package cluster

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/fsm"
)

// DataDirLock is the lock of a data directory.
type DataDirLock = datadir.Lock

// LockDataDir locks a data directory, and checks that this process can use all of the node's files. Open
// does that itself, unless it gets the lock in Config.Lock. The caller closes the lock.
func LockDataDir(dir string) (*DataDirLock, error) {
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

// lockDataDir takes or shares the lock, and makes DataDir its path. The caller closes c.Lock.
func (c *Config) lockDataDir() (err error) {
	if c.Lock == nil {
		c.Lock, err = datadir.Acquire(c.DataDir)
	} else {
		err = c.Lock.Share()
	}
	if err == nil {
		c.DataDir = c.Lock.Path()
	}
	return err
}

// checkFiles returns an error if the node must not start on the directory. Otherwise it makes the node's
// files private, and returns the names of those for which that fails.
func checkFiles(lock *DataDirLock) (exposed []string, err error) {
	if err := lock.Check(); err != nil {
		return nil, err
	}
	if err := datadir.CheckAccess(lock.Path()); err != nil {
		return nil, err
	}
	return datadir.Restrict(lock.Path())
}

// prepareFiles readies the locked directory for a start.
func prepareFiles(cfg *Config) error {
	exposed, err := checkFiles(cfg.Lock)
	if err != nil {
		return err
	}
	if len(exposed) > 0 && exposed[0] == "." { // as a mounted volume may be; safe unless others can replace files
		cfg.Logger.Warn("the data directory belongs to another user and is accessible to others: "+
			"use a subdirectory as the path", "path", cfg.Lock.ConfiguredPath())
		exposed = exposed[1:]
	}
	if len(exposed) > 0 {
		cfg.Logger.Warn("other users can access files of this node, and it cannot change their modes: "+
			"give the files to its user, or run `chmod go=` on them", "path", cfg.Lock.ConfiguredPath(), "files", exposed)
	}
	if kept := datadir.Kept(cfg.DataDir); len(kept) > 0 {
		cfg.Logger.Warn("files that were set aside are still there, and a seal that was added later does not "+
			"encrypt them: delete them when you no longer need them", "path", cfg.Lock.ConfiguredPath(), "folders", kept)
	}
	datadir.RemoveLeftovers(cfg.DataDir)
	return nil
}

// stopWhenDataDirIsLost stops the node when its path no longer leads to its directory.
func (n *Node) stopWhenDataDirIsLost() {
	select {
	case <-n.cfg.Lock.Lost():
		n.cfg.Logger.Error("the data directory has changed since the start: stopping node", "error", n.cfg.Lock.Err())
		n.replica.StopQuietly(n.cfg.Lock.Err())
	case <-n.tasks.Done():
	}
}

// checkDataDir precedes the first write of an init or a join. It refuses them, and stops the node, if the
// path leads elsewhere or if somebody has put other data into the directory.
func (s *identityStore) checkDataDir() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.cfg.Lock.Check()
	if err == nil && s.current.ClusterID == "" && (HasCluster(s.cfg.DataDir) || hasLog(s.cfg.DataDir)) {
		err = s.cfg.Lock.Abandon("was empty at the start of this node, and has got data since")
	}
	if err != nil {
		return fsm.Errorf(fsm.Unavailable, "this node stops, because its data directory has changed since its start, "+
			"as when a volume is mounted late. It has written nothing there: start it again")
	}
	return nil
}

// hasLog reports whether a directory has a file of Raft: the votes, a segment or a snapshot.
func hasLog(dir string) bool {
	names, _ := datadir.Files(dir, ".") // checkFiles has reported the errors
	return slices.ContainsFunc(names, func(name string) bool {
		return name == "raft.db" || strings.HasPrefix(name, "wal/") || strings.HasPrefix(name, "snapshots/")
	})
}
