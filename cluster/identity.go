package cluster

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"sync"

	"github.com/tokengrove/grove/cluster/disk"
)

// formatVersion is that of the data directory as a whole.
const formatVersion = 1

// identity is what a data directory belongs to: DataDir/grove.json.
type identity struct {
	Format    int    `json:"format_version"`
	NodeID    string `json:"node_id"`
	ClusterID string `json:"cluster_id"`
	// Bootstrapping: this node makes the cluster, and is not known to have finished. After a crash,
	// Init goes on with it.
	Bootstrapping bool `json:"founding,omitempty"`
	// Incarnation is a random number that is made with the directory, "" in those of earlier
	// builds. A node that comes back with an empty directory, under the same ID, has another one.
	Incarnation string `json:"birth,omitempty"`
	// JoinIndex is the last entry that the leader had when it let the node in.
	JoinIndex uint64 `json:"admitted_at,omitempty"`
	// ClusterAddr is where the other members reached the node when it used the directory last, ""
	// in directories of earlier builds.
	ClusterAddr string `json:"cluster_address,omitempty"`
	// APIAddr is where clients reached the node at its last start, "" in directories of earlier
	// builds.
	APIAddr string `json:"api_address,omitempty"`
	// NonVoter: an operator has made the node join without a vote.
	NonVoter bool `json:"non_voter,omitempty"`
	// Checksum is the CRC-32C of the file with zeros in its place, "" in files of earlier builds.
	Checksum string `json:"checksum,omitempty"`
}

// emptyDirectoryHint ends the messages about damaged files.
const emptyDirectoryHint = "Empty the directory, and the node joins its cluster again"

// checksumField is the checksum in an identity file.
var checksumField = regexp.MustCompile(`"checksum": "([0-9a-f]{8})"`)

// identityChecksum returns the checksum of an identity file, and the one that it has, "" if none.
func identityChecksum(file []byte) (sum, stored string) {
	if m := checksumField.FindSubmatch(file); m != nil {
		stored = string(m[1])
	}
	zeroed := checksumField.ReplaceAll(file, []byte(`"checksum": "00000000"`))
	return fmt.Sprintf("%08x", crc32.Checksum(zeroed, crc32.MakeTable(crc32.Castagnoli))), stored
}

func identityFile(dir string) string { return filepath.Join(dir, "grove.json") }

// loadIdentity reads or makes the identity of dir. wanted is the configured node ID, if any.
func loadIdentity(dir, wanted string, random io.Reader) (identity, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return identity{}, fmt.Errorf("data directory: %w", err)
	}
	b, err := os.ReadFile(identityFile(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return newIdentity(dir, wanted, random)
	}
	if err != nil {
		return identity{}, fmt.Errorf("data directory: %w", err)
	}
	var id identity
	err = json.Unmarshal(b, &id)
	if sum, stored := identityChecksum(b); err == nil && stored != "" && stored != sum {
		err = fmt.Errorf("its checksum is %s, not %s", sum, stored)
	}
	if err != nil {
		return id, fmt.Errorf("data directory: %s is damaged: %w. %s", identityFile(dir), err, emptyDirectoryHint)
	}
	switch {
	case id.Format > formatVersion:
		return id, fmt.Errorf("data directory %s has format version %d, this build knows up to %d: it was written by a newer Grove", dir, id.Format, formatVersion)
	case id.Format < 1 || id.NodeID == "":
		return id, fmt.Errorf("data directory: %s is not an identity file", identityFile(dir))
	case wanted != "" && wanted != id.NodeID:
		return id, fmt.Errorf("data directory %s belongs to node %q, the configuration says %q", dir, id.NodeID, wanted)
	}
	if id.ClusterID == "" && hasLog(dir) {
		return id, fmt.Errorf("data directory %s has a Raft log, but %s names no cluster", dir, identityFile(dir))
	}
	return id, nil
}

// APIAddr returns where clients reach the node whose data directory dir is. The node may be
// running.
func APIAddr(dir string) (string, error) {
	b, err := os.ReadFile(identityFile(dir))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("%s has no grove.json: it is not the data directory of a node", dir)
	case err != nil:
		return "", fmt.Errorf("data directory: %w", err)
	}
	var id identity
	if err := json.Unmarshal(b, &id); err != nil {
		return "", fmt.Errorf("data directory: %s is damaged: %w", identityFile(dir), err)
	}
	return id.APIAddr, nil
}

// newIdentity makes the identity of an empty directory.
func newIdentity(dir, wanted string, random io.Reader) (identity, error) {
	id := identity{Format: formatVersion, NodeID: wanted}
	if hasLog(dir) {
		return id, fmt.Errorf("data directory %s has a Raft log, but no %s: it is not Grove's, or incomplete. %s", dir, identityFile(dir), emptyDirectoryHint)
	}
	r := make([]byte, 16)
	if _, err := io.ReadFull(random, r); err != nil {
		return id, fmt.Errorf("minting a node id: %w", err)
	}
	id.Incarnation = hex.EncodeToString(r[:8])
	if id.NodeID == "" {
		id.NodeID = "node-" + hex.EncodeToString(r[8:])
	}
	return id, id.save(dir)
}

// restrictDataDir takes the data directory away from everybody but this user, also one that was
// made before. The folder itself may be a volume of somebody else: what is in it is safe all the
// same, unless others may replace it.
func restrictDataDir(cfg *Config) error {
	err := disk.Restrict(cfg.DataDir)
	if st, e := os.Stat(cfg.DataDir); errors.Is(err, fs.ErrPermission) && e == nil && st.Mode().Perm()&0o077 != 0 {
		cfg.Logger.Warn("other users may look into the data directory, and it belongs to another user: use a folder in it as the path", "path", cfg.DataDir, "mode", st.Mode().Perm())
		err = disk.RestrictContent(cfg.DataDir)
	}
	if err != nil {
		return fmt.Errorf("data directory: it must be this user's alone, and cannot be made so: %w", err)
	}
	return nil
}

func hasLog(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "raft.db"))
	return err == nil
}

// save writes the file whole or not at all.
func (id identity) save(dir string) error {
	id.Checksum = "00000000"
	b, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return fmt.Errorf("encoding identity: %w", err)
	}
	b = append(b, '\n')
	sum, _ := identityChecksum(b)
	b = checksumField.ReplaceAll(b, fmt.Appendf(nil, `"checksum": %q`, sum))
	return disk.WriteFile(identityFile(dir), b)
}

// identityStore holds the identity of a running node.
type identityStore struct {
	cfg *Config

	mu      sync.Mutex // also held while Raft starts
	current identity
}

// saveLocked writes id to disk and then makes it current. The caller holds s.mu.
func (s *identityStore) saveLocked(id identity) error {
	if err := id.save(s.cfg.DataDir); err != nil {
		return err
	}
	s.current = id
	return nil
}

func (s *identityStore) clusterID() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current.ClusterID
}

func (s *identityStore) incarnation() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current.Incarnation
}

func (s *identityStore) isBootstrapping() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current.Bootstrapping
}

// markBootstrapped notes that the cluster is made.
func (s *identityStore) markBootstrapped() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.current.Bootstrapping {
		return nil
	}
	id := s.current
	id.Bootstrapping = false
	if err := s.saveLocked(id); err != nil {
		return err
	}
	return nil
}

// nonVoter reports whether the node wants no vote.
func (s *identityStore) nonVoter() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cfg.Join.NonVoter || s.current.NonVoter
}
