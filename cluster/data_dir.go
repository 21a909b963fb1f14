package cluster

import (
	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/internal/repair"
)

// DataDirLock is the lock of a data directory.
type DataDirLock = datadir.Lock

// lockDataDir locks the data directory, or shares c.Lock if that is set. It then replaces c.DataDir
// with the lock's path. The caller closes c.Lock.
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

// LockDataDir locks a data directory, and checks that this process can use all of the node's files. Open
// does that itself, unless it gets the lock in Config.Lock. The caller closes the lock.
func LockDataDir(dir string) (*DataDirLock, error) { return repair.LockDataDir(dir) }

// SetDataAside moves the data of a stopped node into a folder of its data directory, and returns that folder.
// The node then starts anew. The directory itself stays, because it may be a mount point.
func SetDataAside(dir string) (kept string, err error) { return repair.SetDataAside(dir) }

// Peer is an entry of raft/peers.json, with the fields ID, Address and NonVoter.
type Peer = repair.Peer

// WritePeers writes raft/peers.json into the data directory of a stopped node, and returns its checksum. It
// refuses a list with which the node would not start.
func WritePeers(dir string, peers []Peer) (checksum string, err error) {
	return repair.WritePeers(dir, peers)
}

// PeersChecksum returns the SHA-256 in hexadecimal of raft/peers.json in a data directory, or "" if the
// file cannot be read.
func PeersChecksum(dir string) string { return repair.PeersChecksum(dir) }

// HasCluster reports whether the node that owns dir has created or joined a cluster. It is false if
// grove.json is missing or cannot be parsed. Unlike Open, it does not verify the checksum.
func HasCluster(dir string) bool { return nodeid.Stored(dir).ClusterID != "" }

// APIAddr returns the API address of the node that owns dir. The node may be running.
func APIAddr(dir string) (string, error) { return nodeid.APIAddr(dir) }
