package pki

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/seal"
)

// filePurpose is the purpose of the envelope in a credentials file.
const filePurpose = "credentials"

// credentialsFile returns the path of the credentials file in a data directory.
func credentialsFile(dir string) string { return filepath.Join(dir, "credentials.json") }

// Load is Open for a node without a seal.
func Load(dir string) (*Credentials, error) { return Open(context.Background(), dir, new(seal.Keeper)) }

// Open reads the credentials in a data directory, and returns nil if there are none. It refuses a
// damaged file. If the file is sealed, keeper keeps its envelope key.
func Open(ctx context.Context, dir string, keeper *seal.Keeper) (*Credentials, error) {
	name := credentialsFile(dir)
	b, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("credentials: %w", err)
	}
	if sealed := seal.ParseFile(b); sealed.Envelope != nil {
		if b, err = keeper.UnsealFile(ctx, filePurpose, sealed); err != nil {
			return nil, fmt.Errorf("credentials: cannot open %s: %w", name, err)
		}
	}
	var f fileJSON
	err = json.Unmarshal(b, &f)
	var c *Credentials
	if err == nil {
		c, err = f.credentials(f.Key)
	}
	if err != nil {
		return nil, fmt.Errorf("credentials: %s is damaged: %w. Restore the file, if you can. %s",
			name, err, disk.SetAsideAdvice)
	}
	for _, r := range f.Replaced {
		c.Replaced = append(c.Replaced, Name{c.Name.Cluster, r.NodeID, r.Incarnation})
	}
	keeper.LoadFormerKeys(f.EnvelopeKeys)
	c.DiskEncrypted = f.DiskEncrypted
	copy(c.DiskKey[:], f.DiskKey) // the node compares it with the ID in its identity file
	return c, nil
}

// SealType returns the type of the seal that encrypts the credentials in a data directory. It
// returns "" if they are in clear, missing or unreadable.
func SealType(dir string) string {
	if e := Envelope(dir); e != nil {
		return e.Type
	}
	return ""
}

// Envelope returns the encrypted credentials in a data directory. It returns nil if they are in clear,
// missing or unreadable.
func Envelope(dir string) *seal.Envelope { return SealedFile(dir).Envelope }

// SealedFile is Envelope with the envelopes of the former seals.
func SealedFile(dir string) seal.File {
	b, _ := os.ReadFile(credentialsFile(dir)) // Open reports the error
	return seal.ParseFile(b)
}

// Save is SaveSealed for a node without a seal.
func (c *Credentials) Save(dir string) error { return c.SaveSealed(dir, new(seal.Keeper)) }

// SaveSealed writes the file atomically, readable by its owner only. The file is encrypted if keeper
// has an envelope key.
func (c *Credentials) SaveSealed(dir string, keeper *seal.Keeper) error {
	f := fileJSON{grantJSON: c.grant(), Key: c.Key.Seed(), DiskEncrypted: c.DiskEncrypted}
	if !c.DiskKey.IsZero() {
		f.DiskKey = c.DiskKey[:]
	}
	for _, n := range c.Replaced {
		f.Replaced = append(f.Replaced, replacedJSON{n.Node, n.Incarnation})
	}
	b, err := keeper.SealCredentials(filePurpose, func(keys []seal.StoredKey) ([]byte, error) {
		f.EnvelopeKeys = keys
		b, err := json.MarshalIndent(f, "", "  ")
		return append(b, '\n'), err
	})
	if err != nil {
		return fmt.Errorf("encoding credentials: %w", err)
	}
	return disk.WriteFile(credentialsFile(dir), b)
}
