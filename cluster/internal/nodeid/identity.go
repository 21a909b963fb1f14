// Package nodeid keeps grove.json, which names the node, the cluster and the incarnation that own a
// data directory.
//
// Contract: a change is on disk before a reader sees it. Load refuses a damaged file, the directory of
// another node, and a Raft log that belongs to no cluster.
package nodeid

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
	"slices"
	"strings"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/internal/datadir"
	"github.com/tokengrove/grove/cluster/seal"
)

const (
	// formatVersion is the version of the data directory's layout.
	formatVersion = 1
	// encryptedFormatVersion is the version while a disk key may encrypt files. Builds without disk keys
	// refuse it, instead of taking the files for damaged.
	encryptedFormatVersion = 2
)

// Identity is the content of DataDir/grove.json. It names the node and the cluster that own the
// directory. Files of earlier builds lack Incarnation, the addresses and Checksum.
type Identity struct {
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
	// DiskKeyID identifies the disk key. It is set before the key encrypts the first file, and
	// cleared after the last file is decrypted. Encrypted is true while the key encrypts all files.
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

// Load reads or creates the identity of dir. wanted is the configured node ID, if any.
func Load(dir, wanted string, random io.Reader) (Identity, error) {
	b, err := os.ReadFile(identityFile(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return newIdentity(dir, wanted, random)
	}
	if err != nil {
		return Identity{}, fmt.Errorf("data directory: %w", err)
	}
	var id Identity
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

// validate checks that this build may use the directory. wanted is the configured node ID, if any,
// and must match the stored one.
func (id Identity) validate(dir, wanted string) error {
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
	if id.ClusterID == "" && HasLog(dir) {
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
	var id Identity
	if err := json.Unmarshal(b, &id); err != nil {
		return "", fmt.Errorf("data directory: %s is damaged: %w", identityFile(dir), err)
	}
	return id.APIAddr, nil
}

// newIdentity creates the identity of an empty directory.
func newIdentity(dir, wanted string, random io.Reader) (Identity, error) {
	id := Identity{Format: formatVersion, NodeID: wanted}
	if HasLog(dir) {
		return id, fmt.Errorf("data directory %s has a Raft log, but no %s: it is incomplete, "+
			"or not a Grove data directory. Put the file back, if you can. %s", dir, identityFile(dir), disk.SetAsideAdvice)
	}
	var err error
	if id.Incarnation, err = randomID(random); err != nil {
		return id, err
	}
	if id.NodeID == "" {
		suffix, err := randomID(random)
		if err != nil {
			return id, err
		}
		id.NodeID = "node-" + suffix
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
func (id Identity) save(dir string) error {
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

// Stored returns the unverified content of the identity file in dir, or the zero value.
func Stored(dir string) (id Identity) {
	if b, err := os.ReadFile(identityFile(dir)); err != nil || json.Unmarshal(b, &id) != nil {
		return Identity{}
	}
	return id
}

// HasLog reports whether a directory has a file of Raft: the votes, a segment or a snapshot.
func HasLog(dir string) bool {
	names, _ := datadir.Files(dir, ".") // the check before the start has reported the errors
	return slices.ContainsFunc(names, func(name string) bool {
		return name == "raft.db" || strings.HasPrefix(name, "wal/") || strings.HasPrefix(name, "snapshots/")
	})
}

// maxPastAddrs bounds Identity.PastAddrs.
const maxPastAddrs = 16

// WithPastAddr returns the identity with addr as the last of its PastAddrs.
func (id Identity) WithPastAddr(addr string) Identity {
	past := slices.DeleteFunc(strings.Fields(id.PastAddrs), func(a string) bool { return a == addr })
	if id.PastAddrs == "" && id.ClusterAddr != "" && id.ClusterAddr != addr { // written by an earlier release
		past = append(past, id.ClusterAddr)
	}
	oldestKept := max(0, len(past)-maxPastAddrs+1)
	id.PastAddrs = strings.Join(append(past[oldestKept:], addr), " ")
	return id
}

// CheckDiskKey returns an error if the directory has a disk key, and key, which comes from the
// credentials, is not that one. Without this check, intact files would count as damaged.
func (id Identity) CheckDiskKey(dir string, key seal.DiskKey) error {
	if id.DiskKeyID == "" {
		return nil
	}
	if !key.IsZero() && key.ID() == id.DiskKeyID {
		return nil
	}
	return fmt.Errorf("the log and the snapshots in %s are encrypted with a key that credentials.json does not have: "+
		"restore that file from the same copy as the others, if you can. %s", dir, disk.SetAsideAdvice)
}

// CheckSealedMember is for a directory with sealed credentials. It returns an error if the identity
// says that the node is in no cluster yet. The identity file is not authenticated, so it may be
// forged. Anybody may initialize a node without a cluster or make it join, and would get the keys
// that its operators have unsealed.
func (id Identity) CheckSealedMember(dir string) error {
	if id.ClusterID != "" && !id.Bootstrapping {
		return nil
	}
	return fmt.Errorf("%s says that this sealed node has not finished creating or joining a cluster. If it was a "+
		"member, the file was altered: restore it. Otherwise move the directory aside, and start again",
		identityFile(dir))
}

// WithEncryption returns the identity of a directory whose files the disk key keyID encrypts: all of
// them if complete is true. An empty keyID means that all files are in clear.
func (id Identity) WithEncryption(keyID string, complete bool) Identity {
	id.DiskKeyID = keyID
	id.Encrypted = complete
	id.Format = formatVersion
	if keyID != "" {
		id.Format = encryptedFormatVersion
	}
	return id
}
