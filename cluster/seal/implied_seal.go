package seal

import (
	"io"

	"github.com/tokengrove/grove/fsm"
)

// A node whose configuration neither names a seal nor asks for keys in clear has an implied seal. It takes up
// the unseal keys as soon as an operator shows that they exist: at init, when it joins a cluster that has a seal,
// or in a migration. Until then it has no seal, because a cluster without one may have no keys at all.

// NewImpliedKeeper is NewKeeper for a node with an implied seal. After WrapFor or UnsealWith, it acts as a
// result of NewShamirKeeper.
func NewImpliedKeeper(disabled []Service, random io.Reader) *Keeper {
	return &Keeper{services: disabled, random: random, implied: true}
}

// IsUndecided reports whether the node has an implied seal, and has not taken up unseal keys.
func (k *Keeper) IsUndecided() bool { return k.implied && !k.HasKey() }

// InUse reports whether the state shows that a member of its cluster has a seal. The wrapped key of another
// cluster's snapshot does not count.
func InUse(m *fsm.Machine) bool {
	r := m.Keyring()
	hasService := !r.Wrapped.IsZero() && r.Wrapped.ID == r.Last().Seal
	return hasService || m.Membership().HasSealed()
}
