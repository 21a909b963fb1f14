package target

import (
	"bufio"
	"bytes"
	"io"
	"sync"
)

// LootMount is the mount of the secrets whose audit records a run keeps.
const LootMount = "chaos-loot"

// AuditTrail keeps those audit records of all nodes that concern LootMount. It is safe for concurrent use.
type AuditTrail struct {
	mu      sync.Mutex
	records []byte
}

// Collect reads the output of one audit device until that fails.
func (a *AuditTrail) Collect(device io.Reader) {
	for r := bufio.NewReaderSize(device, 1<<16); ; {
		line, err := r.ReadBytes('\n')
		if err != nil {
			return
		}
		if bytes.Contains(line, []byte(LootMount)) {
			a.mu.Lock()
			a.records = append(a.records, line...)
			a.mu.Unlock()
		}
	}
}

// Records returns the lines so far.
func (a *AuditTrail) Records() []byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	return bytes.Clone(a.records)
}
