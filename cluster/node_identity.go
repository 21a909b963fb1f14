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

const (
	// formatVersion is the version of the data directory's layout.
	formatVersion = 1
	// encryptedFormatVersion is the version while a disk key may encrypt files. Builds without disk keys
	// refuse it, instead of taking the files for damaged.
	encryptedFormatVersion = 2
)

// identity is the content of DataDir/grove.json. It names the node and the cluster that own the
// directory. Files of earlier builds lack Incarnation, the addresses and Checksum.
type identity struct {
	Format    int    `json:"format_version"`
	NodeID    string `json:"node_id"`
	ClusterID string `json:"cluster_id"`
	// Bootstrapping is true while this node creates the cluster. Init resumes after a crash.
	Bootstrapping bool `json:"founding,omitempty"`
	// Incarnation is a random ID of the directory. A node that returns with an empty directory has
	// the same NodeID and a new incarnation.
	Incarnation string `json:"birth,omitempty"`
	// JoinIndex is the leader's last index when it admitted the node.
	JoinIndex uint64 `json:"admitted_at,omitempty"`
	// ClusterAddr is the advertised cluster address at the last start that found no duplicate.
	ClusterAddr string `json:"cluster_address,omitempty"`
	// PastAddrs holds the last cluster addresses with which Raft has started, separated by spaces.
	PastAddrs string `json:"past_cluster_addresses,omitempty"`
	// APIAddr is the advertised API address at the last start.
	APIAddr string `json:"api_address,omitempty"`
	// NonVoter is true if an operator joined the node as a permanent non-voter.
	NonVoter bool `json:"non_voter,omitempty"`
	// DiskKeyID identifies the disk key from before it encrypts the first file until the last one is
	// decrypted. Encrypted is true while it encrypts all of them.
	DiskKeyID string `json:"disk_key_id,omitempty"`
	Encrypted bool   `json:"encrypted,omitempty"`
	// Checksum is the CRC-32C of the file, computed with zeros in this field.
	Checksum string `json:"checksum,omitempty"`
}

// checksumField matches the checksum in an identity file.
var checksumField = regexp.MustCompile(`"checksum": "([0-9a-f]{8})"`)

// identityChecksum returns the computed checksum of an identity file and the stored one, if any.
func identityChecksum(file []byte) (sum, stored string) {
	if m := checksumField.FindSubmatch(file); m != nil {
		stored = string(m[1])
	}
	zeroed := checksumField.ReplaceAll(file, []byte(`"checksum": "00000000"`))
	return fmt.Sprintf("%08x", crc32.Checksum(zeroed, crc32.MakeTable(crc32.Castagnoli))), stored
}

func identityFile(dir string) string { return filepath.Join(dir, "grove.json") }

// loadIdentity reads or creates the identity of dir. wanted is the configured node ID, if any.
func loadIdentity(dir, wanted string, random io.Reader) (identity, error) {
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
		return id, fmt.Errorf("data directory: %s is damaged: %w. Put the file back, if you can. %s",
			identityFile(dir), err, disk.SetAsideAdvice)
	}
	return id, id.validate(dir, wanted)
}

// validate checks that this build and the node wanted may use the directory.
func (id identity) validate(dir, wanted string) error {
	switch {
	case id.Format > encryptedFormatVersion:
		return fmt.Errorf("data directory %s has format version %d, but this build supports up to %d: "+
			"it was written by a newer Grove", dir, id.Format, encryptedFormatVersion)
	case id.Format < 1 || id.NodeID == "":
		return fmt.Errorf("data directory: %s is not an identity file", identityFile(dir))
	case wanted != "" && wanted != id.NodeID:
		return fmt.Errorf("data directory %s belongs to node %q, but the configured node ID is %q",
			dir, id.NodeID, wanted)
	}
	if id.ClusterID == "" && hasLog(dir) {
		return fmt.Errorf("data directory %s has a Raft log, but %s names no cluster", dir, identityFile(dir))
	}
	return nil
}

// APIAddr returns the API address of the node that owns dir. The node may be running.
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

// newIdentity creates the identity of an empty directory.
func newIdentity(dir, wanted string, random io.Reader) (identity, error) {
	id := identity{Format: formatVersion, NodeID: wanted}
	if hasLog(dir) {
		return id, fmt.Errorf("data directory %s has a Raft log, but no %s: it is incomplete, "+
			"or not a Grove data directory. Put the file back, if you can. %s", dir, identityFile(dir), disk.SetAsideAdvice)
	}
	var err error
	if id.Incarnation, err = randomID(random); err == nil && id.NodeID == "" {
		id.NodeID, err = randomID(random)
		id.NodeID = "node-" + id.NodeID
	}
	if err != nil {
		return id, err
	}
	return id, id.save(dir)
}

// randomID returns 16 hexadecimal digits for an incarnation or a node ID.
func randomID(random io.Reader) (string, error) {
	b := make([]byte, 8)
	if _, err := io.ReadFull(random, b); err != nil {
		return "", fmt.Errorf("generating a node id: %w", err)
	}
	return hex.EncodeToString(b), nil
}

// save writes the file atomically.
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

// update saves the result of change, if it differs.
func (s *identityStore) update(change func(*identity)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := s.current
	if change(&id); id == s.current {
		return nil
	}
	return s.saveLocked(id)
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

// markBootstrapped records that the cluster was created.
func (s *identityStore) markBootstrapped() error {
	return s.update(func(id *identity) { id.Bootstrapping = false })
}

// nonVoter reports whether the node is a permanent non-voter.
func (s *identityStore) nonVoter() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cfg.Join.NonVoter || s.current.NonVoter
}
