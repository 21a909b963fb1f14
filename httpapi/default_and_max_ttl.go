package httpapi

import (
	"cmp"
	"fmt"
	"time"
)

// defaultSystemTTL is Vault's default of both TTLs.
const defaultSystemTTL = 768 * time.Hour

// validateTTLs checks the system-wide default and maximum TTL, and fills in zero values.
func (c *Config) validateTTLs() error {
	c.MaxTTL = cmp.Or(c.MaxTTL, defaultSystemTTL)
	if c.DefaultTTL == 0 {
		c.DefaultTTL = min(defaultSystemTTL, c.MaxTTL)
	}
	if c.DefaultTTL < 0 || c.MaxTTL < 0 || c.DefaultTTL > c.MaxTTL {
		return fmt.Errorf("default_lease_ttl %s must be positive and not above max_lease_ttl %s",
			c.DefaultTTL, c.MaxTTL)
	}
	return nil
}
