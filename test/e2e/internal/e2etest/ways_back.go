package e2etest

import (
	"path/filepath"
	"regexp"
)

// Site is a cluster that can take each WayBack.
type Site struct {
	*Driver
	archive    string // its folder
	unsealKeys []string
}

// NewSite gives the cluster unseal keys and an archive.
func (c *Driver) NewSite() *Site {
	c.T.Helper()
	s := &Site{Driver: c, archive: c.T.TempDir()}
	s.unsealKeys = UnsealKeysIn(c.WantOutput(c.Nodes[0], 0, "", "operator", "rekey", "-key-shares=1"))
	c.WantOutput(c.Nodes[0], 0, "", "operator", "archive", "enable", s.archive)
	return s
}

// WayBack is a way in which a cluster returns to an earlier state.
type WayBack struct {
	Name string
	// KeepsWrites is set if the way does not return to the mark. It brings back what a revocation has ended.
	KeepsWrites bool
	// Mark remembers the present state. The function that it returns goes back.
	Mark func(s *Site) GoBack
}

// GoBack takes a WayBack, and returns the cluster that serves afterwards. A way that keeps the writes first
// revokes the trees of the logins by mistake.
type GoBack func(logins ...string) *Driver

// WaysBack lists the ways in an order in which one Site can take them all.
var WaysBack = []WayBack{
	{Name: "undo", KeepsWrites: true, Mark: markUndo},
	{Name: "point-in-time restore with an undo", Mark: markMoment},
	{Name: "snapshot restore", Mark: markSnapshot},
	{Name: "promotion", Mark: markPromotion},
}

var undoAdvice = regexp.MustCompile(`grove undo (\S+)`)

func markUndo(s *Site) GoBack {
	return func(logins ...string) *Driver {
		s.T.Helper()
		for i, login := range logins {
			nd := s.Nodes[i%len(s.Nodes)]
			advice := undoAdvice.FindStringSubmatch(s.WantOutput(nd, 0, "grove undo ", "token", "revoke", login))
			s.Write("sys/grove/undo/"+advice[1], nil)
		}
		return s.Driver
	}
}

// markMoment also undoes each change that would otherwise hold, so it brings back as much as an operator can.
func markMoment(s *Site) GoBack {
	s.T.Helper()
	const path = "sys/storage/raft/archive/restore"
	index := s.Write("sys/grove/check", nil).Body["data"].(map[string]any)["index"]
	return func(...string) *Driver {
		s.T.Helper()
		preview := s.Write(path, map[string]any{"index": index, "dry_run": true}).Body["data"].(map[string]any)
		changes, _ := preview["later_changes"].([]any)
		names := []any{}
		for _, change := range changes {
			names = append(names, change.(map[string]any)["name"])
		}
		s.Write(path, map[string]any{"index": index, "undo": names})
		return s.Driver
	}
}

// markSnapshot also revives the credentials, so it brings back as much as an operator can.
func markSnapshot(s *Site) GoBack {
	s.T.Helper()
	backup := filepath.Join(s.T.TempDir(), "backup")
	s.WantOutput(s.Nodes[0], 0, "", "operator", "raft", "snapshot", "save", backup)
	return func(...string) *Driver {
		s.T.Helper()
		s.WantOutput(s.Nodes[0], 0, "", "operator", "raft", "snapshot", "restore", "-revive-credentials", backup)
		return s.Driver
	}
}

// markPromotion loses the site for good. The archive of its standby ends at the mark.
func markPromotion(s *Site) GoBack {
	s.T.Helper()
	s.AwaitShipped()
	copied := CopyArchive(s.T, s.archive)
	return func(...string) *Driver {
		s.T.Helper()
		s.Kill()
		standby := Start(s.T, len(s.Nodes))
		standby.WantOutput(standby.Nodes[0], 0, "", "operator", "rekey", "-key-shares=1")
		standby.Write("sys/storage/raft/standby/follow",
			map[string]any{"storage_type": "local", "path_prefix": copied, "unseal_keys": s.unsealKeys})
		standby.Write("sys/storage/raft/standby/promote", nil)
		standby.Root = s.Root
		for _, nd := range standby.Nodes {
			standby.AwaitStatus(200, nd, "GET", "auth/token/lookup-self", standby.Root, nil)
		}
		return standby
	}
}
