package server

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/plugindir"
)

// fileWriter is a setting that makes a node write files. Its path is empty if it writes none.
type fileWriter struct{ name, path string }

// checkWriters returns an error that names the writers whose paths lead into dir.
func checkWriters(dir plugindir.Dir, writers []fileWriter) error {
	var inside []string
	for _, w := range writers {
		if w.path != "" && dir.Contains(w.path) {
			inside = append(inside, w.name)
		}
	}
	if len(inside) == 0 {
		return nil
	}
	return fmt.Errorf("the server writes into it for %s: give each another folder", strings.Join(inside, ", "))
}

// checkStoredWriters is checkWriters for the settings of the API. Those can be older than plugin_directory, or
// come from a restore or through a node with another directory.
func (in *instance) checkStoredWriters(dir plugindir.Dir) error {
	node := in.openNode.Load()
	if node == nil {
		return errors.New("the node is still starting")
	}
	var writers []fileWriter
	node.View(func(m *fsm.Machine) { writers = storedWriters(m) })
	return checkWriters(dir, writers)
}

func storedWriters(m *fsm.Machine) (writers []fileWriter) {
	for _, d := range m.Audit().Devices {
		writers = append(writers, fileWriter{"the audit device " + d.Path, auditFile(d.Options)})
	}
	for _, s := range m.Maintenance().Schedules() {
		if s.S3 == nil {
			writers = append(writers, fileWriter{"the snapshot schedule " + s.Name, s.PathPrefix})
		}
	}
	if l := m.Maintenance().Archive().Location; l.S3 == nil {
		writers = append(writers, fileWriter{"the archive", l.PathPrefix})
	}
	return writers
}

// auditFile returns the file of an audit device with these options, or "".
func auditFile(options map[string]string) string {
	path := strings.TrimSpace(cmp.Or(options["file_path"], options["path"]))
	if path == "stdout" || path == "discard" {
		return ""
	}
	return path
}
