package reference

import "path/filepath"

// prepareArchive gives the page a node that is demoted, and then promoted again.
func prepareArchive(l *lab) {
	l.use(startNode(l.T, "grove1"))
	created := l.call(l.T, "", "POST sys/init", object{"secret_shares": 1})
	l.root = created.at("root_token")
	l.values["<unseal key>"] = func() string { return l.firstKey(created) }
	l.standIns["/mnt/archive/grove"] = filepath.Join(l.dir, "archive")
	l.before["POST sys/storage/raft/archive/timelines"] = func() { l.needsRoot = true }
	l.before["POST sys/storage/raft/standby/follow"] = func() {
		l.await("the end of the demotion", func() bool {
			return l.asRoot("GET sys/storage/raft/archive/status", nil).at("data", "role") == "standby"
		})
	}
	l.before["DELETE sys/storage/raft/archive/config"] = func() { l.needsRoot = false }
}
