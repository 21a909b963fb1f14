package leases

import (
	"github.com/tokengrove/grove/fsm/namespace"
)

// These commands are core.Namespaced.

func (c *IssueLease) Qualify(id namespace.ID) bool      { return id.Qualify(&c.Step.Mount, &c.Draft.ID) }
func (c *BeginLease) Qualify(id namespace.ID) bool      { return id.Qualify(&c.Step.Mount, &c.Draft.ID) }
func (c *RenewLease) Qualify(id namespace.ID) bool      { return id.Qualify(&c.Step.Mount, &c.ID) }
func (c *CommitLease) Qualify(id namespace.ID) bool     { return id.Qualify(&c.ID) }
func (c *AbandonLease) Qualify(id namespace.ID) bool    { return id.Qualify(&c.ID) }
func (c *AmendLease) Qualify(id namespace.ID) bool      { return id.Qualify(&c.ID) }
func (c *RevokeLease) Qualify(id namespace.ID) bool     { return id.Qualify(&c.ID) }
func (c *RetryRevocation) Qualify(id namespace.ID) bool { return id.Qualify(&c.ID) }

func (c *ChangeCertificates) Qualify(id namespace.ID) bool {
	for i := range c.Added {
		if !id.Qualify(&c.Added[i].Lease) {
			return false
		}
	}
	return id.Qualify(&c.Step.Mount, &c.Path)
}
