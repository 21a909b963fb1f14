package quota

import (
	"slices"
	"strings"
)

// MaxExemptPaths bounds each list of exempt paths.
const MaxExemptPaths = 256

// Config holds the settings of all rate limits. The CBOR keys are on disk: never reuse one.
type Config struct {
	Audit   bool `cbor:"1,keyasint,omitempty"` // refused requests get audit records
	Headers bool `cbor:"2,keyasint,omitempty"` // responses describe the limit
	// Exempt and AbsoluteExempt have the same effect, because there is only one namespace.
	Exempt         []string `cbor:"3,keyasint,omitempty"`
	AbsoluteExempt []string `cbor:"4,keyasint,omitempty"`
	Version        uint64   `cbor:"5,keyasint,omitempty"` // counts the writes
}

// DefaultConfig returns the settings of a cluster in which they were never written.
func DefaultConfig() Config {
	return Config{Exempt: []string{
		"sys/generate-recovery-token/attempt", "sys/generate-recovery-token/update",
		"sys/generate-root/attempt", "sys/generate-root/update", "sys/health", "sys/seal-status", "sys/unseal",
	}}
}

// Valid reports whether the lists are within their bounds.
func (c *Config) Valid() bool {
	return max(len(c.Exempt), len(c.AbsoluteExempt)) <= MaxExemptPaths &&
		!slices.ContainsFunc(slices.Concat(c.Exempt, c.AbsoluteExempt), func(path string) bool {
			return path == "" || len(path) > MaxPath
		})
}

// Exempts reports whether no rate limit applies to a path. An entry is a prefix, with or without a
// final "*". One that starts with "!" is an exception, and the longest matching entry decides.
func (c *Config) Exempts(path string) (exempt bool) {
	longest := -1
	for _, list := range [...][]string{c.Exempt, c.AbsoluteExempt} {
		for _, entry := range list {
			prefix, exception := strings.CutPrefix(strings.TrimSuffix(entry, "*"), "!")
			if len(prefix) > longest && strings.HasPrefix(path, prefix) {
				longest, exempt = len(prefix), !exception
			}
		}
	}
	return exempt
}
