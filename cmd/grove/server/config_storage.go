package server

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// maxZoneBytes bounds the name of a redundancy zone, which is part of the replicated state.
const maxZoneBytes = 128

// storageType is the label of a storage block. Grove keeps a Raft log for each type that it supports.
type storageType string

const (
	raftStorage  storageType = "raft"
	fileStorage  storageType = "file"
	inmemStorage storageType = "inmem"
)

// storageAliases are Vault's variants of the supported types.
var storageAliases = map[storageType]storageType{
	"file_transactional": fileStorage,
	"inmem_ha":           inmemStorage, "inmem_transactional": inmemStorage, "inmem_transactional_ha": inmemStorage,
}

// fileStorageFolder is the data directory within the path of `storage "file"`. Set-ups keep scripts
// and keys in that path too, and a node makes its data directory private.
const fileStorageFolder = "grove-data"

// standalone reports whether the type stands for one node, which has no cluster port in Vault.
func (t storageType) standalone() bool { return t == fileStorage || t == inmemStorage }

// decodeStorage decodes a storage block, which replaces that of an earlier file.
func (c *config) decodeStorage(it item, warnings *[]string) error {
	s := &storageBlock{Type: storageType(it.label()), File: c.file, Position: it.position}
	s.Type = cmp.Or(storageAliases[s.Type], s.Type)
	if old := c.Storage; old != nil && old.File == s.File {
		return it.errorf("only one storage block is allowed")
	} else if old != nil {
		*warnings = append(*warnings, it.errorf("this storage block replaces the one in %s", old.File).Error())
	}
	c.Storage = s
	switch {
	case s.Type.standalone(): // Vault passes over all options that these types do not know
		it = it.tolerant()
	case s.Type != raftStorage:
		return nil // check reports the type, unless a later file or -dev replaces the block
	}
	if err := s.decoder(warnings).decodeBlock(it); err != nil {
		return err
	}
	if warning := s.cleanZone(); warning != "" {
		*warnings = append(*warnings, it.errorf("%s", warning).Error())
	}
	return nil
}

// cleanZone removes the characters by which two zones could look alike, and drops a name that is too
// long. It returns a warning if it has changed the name. No name stops a node, because files from
// before zones took effect may have any.
func (s *storageBlock) cleanZone() (warning string) {
	written := s.Zone
	s.Zone = strings.TrimSpace(strings.Join(strings.FieldsFunc(written, isInvisible), ""))
	switch size := len(s.Zone); {
	case size > maxZoneBytes:
		s.Zone = ""
		return fmt.Sprintf("autopilot_redundancy_zone has %d bytes, so this node has no zone: "+
			"use a name of at most %d", size, maxZoneBytes)
	case s.Zone != written:
		return fmt.Sprintf("autopilot_redundancy_zone = %q is read as %q, without invisible characters and "+
			"surrounding white space", written, s.Zone)
	}
	return ""
}

// check refuses a type that Grove lacks, and a missing path.
func (s *storageBlock) check() error {
	switch {
	case s.Type != raftStorage && !s.Type.standalone():
		return &unsupportedStorageError{s}
	case s.Path == "" && s.Type != inmemStorage:
		return fmt.Errorf("storage %q needs a path", s.Type)
	}
	return nil
}

// locateDataDir sets Path to the data directory. It finds a node's data again after the type has
// changed between "file" and "raft", and refuses a folder with the data of Vault or OpenBao.
func (s *storageBlock) locateDataDir() error {
	exists := func(names ...string) bool {
		_, err := os.Stat(s.Path + "/" + filepath.Join(names...))
		return err == nil
	}
	_, folderErr := os.Stat(filepath.Join(s.Path, fileStorageFolder, "raft.db"))
	switch {
	case s.Type == inmemStorage:
		s.Path = filepath.Join(os.TempDir(), "grove-inmem") // createTemporaryDir replaces it
	case exists("raft.db"):
	case folderErr == nil, os.IsPermission(folderErr) && exists(fileStorageFolder): // an unreadable folder is not empty
		s.Path = filepath.Join(s.Path, fileStorageFolder)
	case exists("vault.db"), exists("core", "_keyring"), exists("core") && exists("sys"):
		return fmt.Errorf(foreignDataMessage, s.Path)
	case s.Type == fileStorage:
		s.Path = filepath.Join(s.Path, fileStorageFolder)
	}
	return nil
}

const foreignDataMessage = `%s holds the data of Vault or OpenBao, which Grove cannot read and has not changed. To move the data:
  1. Start the old server on this folder again, and unseal it.
  2. Start Grove with an empty folder and another address, and run "grove operator init".
  3. Run "grove migrate -from=OLD_ADDRESS -from-token-file=FILE", as docs/migration.md describes.
  4. Point the clients at Grove, and stop the old server.
To start without the data, name an empty folder as the path`

// createTemporaryDir gives `storage "inmem"` a data directory, which remove deletes.
func (s *storageBlock) createTemporaryDir(env *process.Env) (remove func(), err error) {
	if s.Type != inmemStorage {
		return func() {}, nil
	}
	s.Path, remove, err = temporaryDir(env, "grove-inmem-")
	return remove, err
}

// temporaryDir creates a private folder. A container with a read-only root has only /dev/shm.
func temporaryDir(env *process.Env, prefix string) (dir string, remove func(), err error) {
	parent := env.Getenv("TMPDIR")
	dir, err = os.MkdirTemp(parent, prefix)
	if err != nil && parent == "" {
		if shared, sharedErr := os.MkdirTemp("/dev/shm", prefix); sharedErr == nil {
			dir, err = shared, nil
		}
	}
	if err != nil {
		return "", nil, fmt.Errorf("temporary folder: %w", err)
	}
	return dir, func() { os.RemoveAll(dir) }, nil
}

// relaxStandaloneAddresses drops the addresses that cannot work. Vault does not use them without a
// cluster, so mistakes in them are common and must not stop a single node.
func (c *config) relaxStandaloneAddresses() (warnings []string) {
	drop := func(address *string, err error) {
		if *address != "" && err != nil {
			*address, warnings = "", append(warnings, err.Error()+"; the option has no effect")
		}
	}
	drop(&c.APIAddr, checkURL("api_addr", c.APIAddr))
	drop(&c.ClusterAddr, checkURL("cluster_addr", c.ClusterAddr))
	if u, err := url.Parse(c.ClusterAddr); err == nil && net.ParseIP(u.Hostname()).IsUnspecified() {
		drop(&c.ClusterAddr, errors.New("cluster_addr names no host that other nodes can reach"))
	}
	if len(c.Listeners) == 0 {
		return warnings
	}
	bind, err := c.clusterBind()
	gossip, _ := nextPort(bind)
	if err != nil || c.listensOn(bind) || c.listensOn(gossip) {
		c.ClusterAddr, c.Listeners[0].ClusterAddress = "", "127.0.0.1:0"
		warnings = append(warnings,
			"the two ports for a cluster are not free: set cluster_address before other nodes join")
	}
	return warnings
}

// listensOn reports whether a listener has the port of address.
func (c *config) listensOn(address string) bool {
	return slices.ContainsFunc(c.Listeners, func(l listenerBlock) bool { return samePort(l.Address, address) })
}

// samePort reports whether two addresses name the same fixed port.
func samePort(a, b string) bool {
	_, portA, _ := net.SplitHostPort(a)
	_, portB, _ := net.SplitHostPort(b)
	return portA == portB && portA != "0"
}

// withoutOverriddenBackend drops the blocks with the older name "backend" from a file that has a storage block.
func withoutOverriddenBackend(items []item) (kept []item, warnings []string) {
	hasStorage := slices.ContainsFunc(items, func(it item) bool { return it.keys[0] == "storage" && it.value != nil })
	for _, it := range items {
		if hasStorage && it.keys[0] == "backend" {
			warnings = append(warnings, it.errorf(`"backend" has no effect, because the file has a storage block`).Error())
		} else {
			kept = append(kept, it)
		}
	}
	return kept, warnings
}

// isInvisible reports whether a terminal hides r or obeys it.
func isInvisible(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Cf) }
