package core

import (
	"strings"

	"github.com/tokengrove/grove/fsm/namespace"
)

// These commands of the core are Namespaced. Those of the first group contain no names to qualify.

func (*Once) Qualify(namespace.ID) bool                 { return true }
func (*ByBatch) Qualify(namespace.ID) bool              { return true }
func (*UseToken) Qualify(namespace.ID) bool             { return true }
func (*ChargeToken) Qualify(namespace.ID) bool          { return true }
func (*SpendBudget) Qualify(namespace.ID) bool          { return true }
func (*ResizeBudget) Qualify(namespace.ID) bool         { return true }
func (*RenewToken) Qualify(namespace.ID) bool           { return true }
func (*RevokeToken) Qualify(namespace.ID) bool          { return true }
func (*RevokeOrphan) Qualify(namespace.ID) bool         { return true }
func (*SettleTokens) Qualify(namespace.ID) bool         { return true }
func (*RecordSelfRevocation) Qualify(namespace.ID) bool { return true }

func (c *PutPolicy) Qualify(id namespace.ID) bool    { return id.Qualify(&c.Policy.Name) }
func (c *DeletePolicy) Qualify(id namespace.ID) bool { return id.Qualify(&c.Name) }
func (c *DeleteRole) Qualify(id namespace.ID) bool   { return id.Qualify(&c.Name) }
func (c *EnableMount) Qualify(id namespace.ID) bool  { return id.Qualify(&c.Mount.Path) }
func (c *TuneMount) Qualify(id namespace.ID) bool    { return id.Qualify(&c.Mount.Path) }
func (c *DisableMount) Qualify(id namespace.ID) bool { return id.Qualify(&c.Path) }
func (c *MoveMount) Qualify(id namespace.ID) bool    { return id.Qualify(&c.From, &c.To) }
func (c *BatchLogin) Qualify(id namespace.ID) bool   { return c.Transact.Qualify(id) }
func (c *Prepare) Qualify(id namespace.ID) bool      { return c.Step.Qualify(id) }
func (c *RevokePrefix) Qualify(id namespace.ID) bool { return qualifyPrefix(id, &c.Prefix) }
func (c *RevokeForce) Qualify(id namespace.ID) bool  { return qualifyPrefix(id, &c.Prefix) }

// qualifyPrefix leaves an empty prefix alone, so that Apply refuses it.
func qualifyPrefix(id namespace.ID, prefix *string) bool {
	return strings.Trim(*prefix, "/") == "" || id.Qualify(prefix)
}

// Qualify refuses a role of API keys, whose plans, customers and rotations belong to the root namespace.
func (c *PutRole) Qualify(id namespace.ID) bool {
	return (id == namespace.Root || !c.Role.HasKeyFields()) && id.Qualify(&c.Role.Name)
}

// Qualify changes nothing, because the proposer has already made the source path a key. It verifies
// that this path belongs to the namespace, and that only the root namespace issues API keys and the
// tokens of customers.
func (c *CreateToken) Qualify(id namespace.ID) bool {
	needsRoot := c.Customer != 0 || c.Token.Hint != ""
	return id.Owns(c.Token.Path) && (id == namespace.Root || !needsRoot)
}

// Qualify leaves the path of a login's token alone. Apply requires it to be below the mount.
func (c *Transact) Qualify(id namespace.ID) bool { return id.Qualify(&c.Mount) }

// Qualify leaves the names alone. Stale resolves them.
func (*IssueBatch) Qualify(namespace.ID) bool { return true }
