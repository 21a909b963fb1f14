package repair

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/gossip"
	"github.com/tokengrove/grove/cluster/internal/nodeid"
)

func peersFile(dir string) string { return filepath.Join(dir, "raft", "peers.json") }

// errPeersUnconfirmed refuses an unconfirmed peers.json on a sealed node, because anybody with
// access to the disk may have written the file.
var errPeersUnconfirmed = errors.New("the holders of the unseal keys have not confirmed raft/peers.json: " +
	"start the node again, and unseal it with -confirm-peers")

// PeersChecksum returns the SHA-256 in hexadecimal of raft/peers.json in a data directory, or "" if the
// file cannot be read.
func PeersChecksum(dir string) string {
	b, err := os.ReadFile(peersFile(dir))
	if err != nil {
		return ""
	}
	return peersChecksum(b)
}

func peersChecksum(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// Peer is an entry of raft/peers.json.
type Peer struct {
	ID       string `json:"id"`
	Address  string `json:"address"`
	NonVoter bool   `json:"non_voter"`
}

// WritePeers writes raft/peers.json into the data directory of a stopped node, and returns its checksum. It
// refuses a list with which the node would not start.
func WritePeers(dir string, peers []Peer) (checksum string, err error) {
	content, err := json.Marshal(peers)
	if err != nil {
		return "", err
	}
	return peersChecksum(content), withStoppedNode(dir, func(path string) error {
		id := nodeid.Stored(path)
		if id.ClusterID == "" || !nodeid.HasLog(path) {
			return fmt.Errorf("%s has no data of a cluster to recover: write the list only on the survivors", dir)
		}
		members, err := parsePeers(content, raft.ServerID(id.NodeID))
		if err == nil && id.ClusterAddr != "" {
			err = checkOwnAddress(members.Servers, id.NodeID, id.ClusterAddr)
		}
		if err == nil {
			err = disk.MkdirAll(filepath.Dir(peersFile(path)))
		}
		if err != nil {
			return err
		}
		return disk.WriteFile(peersFile(path), content)
	})
}

// readPeersFile returns the content of peers.json. On a node whose seal is the unseal keys, the
// file's checksum must match Config.ConfirmedPeers.
func (svc *Service) readPeersFile() ([]byte, error) {
	b, err := os.ReadFile(peersFile(svc.cfg.DataDir))
	if err != nil {
		return b, err
	}
	sealed := len(svc.cfg.Seal.KeySets()) > 0
	if sealed && peersChecksum(b) != svc.cfg.ConfirmedPeers {
		return nil, errPeersUnconfirmed
	}
	return b, nil
}

// parsePeers parses peers.json in Vault's format. The list must contain a voter and this node.
func parsePeers(b []byte, self raft.ServerID) (c raft.Configuration, err error) {
	var peers []Peer
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err = d.Decode(&peers); err == nil {
		if _, end := d.Token(); end != io.EOF {
			err = errors.New("unexpected text after the list of servers")
		}
	}
	for _, p := range peers {
		s := raft.Server{ID: raft.ServerID(p.ID), Address: raft.ServerAddress(p.Address)}
		if p.NonVoter {
			s.Suffrage = raft.Nonvoter
		}
		if err == nil {
			err = checkPeer(c.Servers, s)
		}
		c.Servers = append(c.Servers, s)
	}
	switch {
	case err != nil:
	case !slices.ContainsFunc(c.Servers, func(s raft.Server) bool { return s.Suffrage == raft.Voter }):
		err = errors.New("no server is a voter")
	case !slices.ContainsFunc(c.Servers, func(s raft.Server) bool { return s.ID == self }):
		err = fmt.Errorf("this node, %s, is not in the list", self)
	}
	if err != nil {
		return c, fmt.Errorf("%w. %s", err, peersFormatHint)
	}
	return c, nil
}

// checkPeer returns an error if s is malformed or conflicts with one of others.
func checkPeer(others []raft.Server, s raft.Server) error {
	host, next, err := gossip.Addr(string(s.Address))
	switch {
	case s.ID == "":
		return errors.New("a server has no id")
	case err != nil || host == "" || next < 2:
		return fmt.Errorf("the address of %s is %q, not the host:port of its cluster address", s.ID, s.Address)
	}
	for _, o := range others {
		if o.ID == s.ID {
			return fmt.Errorf("%s is listed twice", s.ID)
		}
		if o.Address == s.Address {
			return fmt.Errorf("%s and %s have the same address, %s", o.ID, s.ID, s.Address)
		}
	}
	return nil
}
