package clusterapi

import (
	"os"
	"sync"
	"time"
)

// rootKeyLife is how long the key in the data directory is valid. An attempt that takes no unseal keys
// ends with it.
const rootKeyLife = 10 * time.Minute

// RootGeneration holds the file through which an operator proves access to this node's disk. The node
// writes a random one-time key into it for each attempt that begins here.
type RootGeneration struct {
	KeyFile string // receives the key; "" disables root generation
	// SealKey, if set, encrypts the content of KeyFile, so that reading the disk does not suffice.
	SealKey func([]byte) ([]byte, error)
	// WriteFile, if set, writes KeyFile in place of os.WriteFile.
	WriteFile func(file string, content []byte) error

	mu    sync.Mutex
	nonce string    // of the attempt whose key the file has; "" if there is no file
	end   time.Time // of that key
}

func (g *RootGeneration) writeKey(at rootAttempt, key string) (err error) {
	content := []byte(key + "\n")
	if g.SealKey != nil {
		if content, err = g.SealKey(content); err != nil {
			return err
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.nonce, g.end = at.Nonce, at.KeyEnd
	if g.WriteFile != nil {
		return g.WriteFile(g.KeyFile, content)
	}
	return os.WriteFile(g.KeyFile, content, 0o600)
}

// removeKey deletes the file if its key has expired, or belongs to the ended attempt with a nonce. After
// an attempt has ended at another node, the file holds a useless key until then.
func (g *RootGeneration) removeKey(nonce string, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.nonce != "" && (g.nonce == nonce || now.After(g.end)) {
		g.nonce = ""
		os.Remove(g.KeyFile)
	}
}
