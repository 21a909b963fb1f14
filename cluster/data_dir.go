package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tokengrove/grove/cluster/disk"
)

// dataDirEntries are the files and folders that a node keeps in its data directory. Set-up scripts
// put others there, often as root.
var dataDirEntries = []string{
	"acknowledged", "credentials.json", "grove.json", "raft", "raft.db", "snapshots", "standby", "wal",
	logConflict.file, stateConflict.file,
}

// restrictDataDir makes the data directory accessible to this user only. If the directory itself
// belongs to another user, as a mounted volume may, only its content is restricted. That is safe
// unless other users can replace the files.
func restrictDataDir(cfg *Config) error {
	err := disk.Restrict(cfg.DataDir)
	if st, e := os.Stat(cfg.DataDir); errors.Is(err, fs.ErrPermission) && e == nil && st.Mode().Perm()&0o077 != 0 {
		cfg.Logger.Warn("the data directory belongs to another user and is accessible to others: "+
			"use a subdirectory as the path", "path", cfg.DataDir, "mode", st.Mode().Perm())
	}
	if err != nil {
		err = disk.RestrictContent(cfg.DataDir, dataDirEntries)
	}
	if err != nil {
		return fmt.Errorf("data directory: cannot restrict access to this user: %w", err)
	}
	return nil
}

func hasLog(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "raft.db"))
	return err == nil
}
