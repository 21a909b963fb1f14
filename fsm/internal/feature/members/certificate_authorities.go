package members

import (
	"errors"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
)

// Trust lists the certificate authorities that the nodes of the cluster trust, as set by rotations.
// It does not hold their private keys.
type Trust struct {
	// Version counts the changes. 0 means that there was no rotation, and that the nodes trust the
	// first authority.
	Version uint64 `cbor:"1,keyasint"`
	// Authorities are certificates in DER.
	Authorities [][]byte `cbor:"2,keyasint,omitempty"`
	// Issuer is the index of the authority that signs new certificates.
	Issuer uint32 `cbor:"3,keyasint,omitempty"`
}

func (t *Trust) check() error {
	switch {
	case t.Version == 0 && len(t.Authorities) == 0 && t.Issuer == 0:
		return nil
	case t.Version == 0 || len(t.Authorities) == 0 || int64(t.Issuer) >= int64(len(t.Authorities)):
		return refusal.New(refusal.InvalidTrust, t.Version, len(t.Authorities), t.Issuer)
	}
	return nil
}

// Trust returns the certificate authorities that the nodes trust.
func (ms *Membership) Trust() Trust { return ms.trust }

// PutTrust is one step of a rotation of the certificate authorities. Its version must be the next
// one: if two leaders propose the same step, the second proposal is refused.
type PutTrust struct {
	Trust Trust `cbor:"1,keyasint"`
}

func (*PutTrust) Kind() core.Kind                      { return KindPutTrust }
func (*PutTrust) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*PutTrust) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }

func (c *PutTrust) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	if c.Trust.Version != Of(m).trust.Version+1 {
		return core.Refuse(core.Invalid, refusal.TrustOutOfOrder, Of(m).trust.Version, c.Trust.Version)
	}
	if err := c.Trust.check(); err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	Of(m).trust = c.Trust
	return core.Result{}
}

// restoreTrust sets the trust from its only row.
func (ms *Membership) restoreTrust(t Trust) error {
	if ms.trust.Version != 0 {
		return errors.New("a second trust")
	}
	ms.trust = t
	return nil
}
