package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// devLayout records the flags that created a cluster in -dev-data. A cluster of several nodes
// cannot change them, because the nodes' addresses are in its Raft log.
type devLayout struct {
	Nodes  int    `json:"dev_nodes"`
	Listen string `json:"dev_listen_address"`
}

// devDataDir returns the data directory and its cleanup function. The directory is temporary if
// keep is empty. An existing directory must have the same layout or only one node.
func devDataDir(keep string, shape devLayout, env *process.Env) (string, func(), error) {
	if keep == "" {
		return temporaryDir(env, "grove-dev-")
	}
	if hint := textfile.UnexpandedPath(keep); hint != "" {
		fmt.Fprintf(env.Stderr, "Warning: -dev-data=%s: %s\n", keep, hint)
	}
	if err := os.MkdirAll(keep, 0o700); err != nil {
		return "", nil, fmt.Errorf("-dev-data: %w", err)
	}
	if err := shape.checkAndSave(filepath.Join(keep, "dev.json")); err != nil {
		return "", nil, fmt.Errorf("-dev-data: %w", err)
	}
	return keep, func() {}, nil
}

func (s devLayout) checkAndSave(file string) error {
	b, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err == nil {
		var old devLayout
		if err := json.Unmarshal(b, &old); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		if old == s {
			return nil
		}
		if old.Nodes > 1 || s.Nodes < old.Nodes {
			return fmt.Errorf("%s was created with -dev-nodes=%d -dev-listen-address=%s: start it with the same flags",
				filepath.Dir(file), old.Nodes, old.Listen)
		}
	}
	if b, err = json.Marshal(s); err != nil {
		return err
	}
	return os.WriteFile(file, append(b, '\n'), 0o600)
}
