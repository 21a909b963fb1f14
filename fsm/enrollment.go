package fsm

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// maxJoinTokens is the largest number of valid join tokens.
const maxJoinTokens = 1000

// MaxJoinTTL is the longest lifetime of a join token.
const MaxJoinTTL = 24 * time.Hour

// JoinHash is the stored form of a join token: the SHA-256 of a public key. The token holds the
// private key, which the joining node proves to have. The token cannot be derived from its hash.
type JoinHash [32]byte

// String returns the hash in hexadecimal digits.
func (h JoinHash) String() string { return hex.EncodeToString(h[:]) }

// NodeKey is the SHA-256 of a node's public key.
type NodeKey [32]byte

// JoinToken admits one node to the cluster until its deadline.
type JoinToken struct {
	Hash     JoinHash      `cbor:"1,keyasint"`
	Deadline token.Instant `cbor:"2,keyasint"`
	// UsedBy is the key of the node that used the token, zero before. That node may use it again,
	// because the answer can get lost. Other nodes are refused.
	UsedBy NodeKey `cbor:"3,keyasint,omitzero"`
}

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

// enrollment holds the join tokens and the trusted certificate authorities.
type enrollment struct {
	tokens map[JoinHash]JoinToken
	trust  Trust
}

func newEnrollment() enrollment { return enrollment{tokens: map[JoinHash]JoinToken{}} }

// dropExpiredTokens removes the join tokens whose deadline has passed.
func (a *enrollment) dropExpiredTokens(at token.Instant) {
	for h, t := range a.tokens { // order: deletes only
		if t.Deadline <= at {
			delete(a.tokens, h)
		}
	}
}

func (a *enrollment) check() error {
	if len(a.tokens) > maxJoinTokens {
		return fmt.Errorf("%d join tokens, at most %d", len(a.tokens), maxJoinTokens)
	}
	for h, t := range a.tokens { // order: any failure will do
		if t.Hash != h || t.Deadline == 0 {
			return fmt.Errorf("join token %s with deadline %d is stored as %s", t.Hash, t.Deadline, h)
		}
	}
	return a.trust.check()
}

func (t *Trust) check() error {
	switch {
	case t.Version == 0 && len(t.Authorities) == 0 && t.Issuer == 0:
		return nil
	case t.Version == 0 || len(t.Authorities) == 0 || int64(t.Issuer) >= int64(len(t.Authorities)):
		return fmt.Errorf("trust of version %d in %d authorities, of which number %d signs", t.Version, len(t.Authorities), t.Issuer)
	}
	return nil
}

// rows returns the join tokens, sorted by hash.
func (a *enrollment) rows() []JoinToken {
	rows := make([]JoinToken, 0, len(a.tokens))
	for _, t := range a.tokens { // order: sorted below
		rows = append(rows, t)
	}
	slices.SortFunc(rows, func(x, y JoinToken) int { return slices.Compare(x.Hash[:], y.Hash[:]) })
	return rows
}

// trustRows returns the trust as a list of at most one row.
func (a *enrollment) trustRows() []Trust {
	if a.trust.Version == 0 {
		return nil
	}
	return []Trust{a.trust}
}

// restoreTrust sets the trust from its only row.
func (a *enrollment) restoreTrust(t Trust) error {
	if a.trust.Version != 0 {
		return errors.New("a second trust")
	}
	a.trust = t
	return nil
}

// JoinToken returns the join token with hash h, used or not, if it has not expired.
func (ms *Membership) JoinToken(h JoinHash, now token.Instant) (JoinToken, bool) {
	t, ok := ms.enrollment.tokens[h]
	return t, ok && t.Deadline > ms.meta.now(now)
}

// PutJoinToken adds a join token that is valid for TTL.
type PutJoinToken struct {
	Caller Caller        `cbor:"1,keyasint"`
	Hash   JoinHash      `cbor:"2,keyasint"`
	TTL    time.Duration `cbor:"3,keyasint"`
}

func (*PutJoinToken) Kind() Kind       { return KindPutJoinToken }
func (c *PutJoinToken) caller() Caller { return c.Caller }

// apply also removes expired join tokens.
func (c *PutJoinToken) apply(m *Machine, x *applyContext) Result {
	switch {
	case c.Hash == JoinHash{}:
		return refuse(Invalid, "a join token needs a hash")
	case c.TTL <= 0 || c.TTL > MaxJoinTTL:
		return refuse(Invalid, "a join token lives for more than nothing and at most %s", MaxJoinTTL)
	}
	m.membership.enrollment.dropExpiredTokens(x.at)
	if _, ok := m.membership.enrollment.tokens[c.Hash]; ok {
		return refuse(Invalid, "this join token is there already")
	}
	if len(m.membership.enrollment.tokens) >= maxJoinTokens {
		return refuse(Invalid, "%d join tokens are open: wait until some are over", maxJoinTokens)
	}
	m.membership.enrollment.tokens[c.Hash] = JoinToken{Hash: c.Hash, Deadline: x.at.Add(c.TTL)}
	return Result{}
}

// UnknownJoinToken is the error text for an unknown or expired join token.
const UnknownJoinToken = "the join token is unknown, or its time is over: make another with `grove operator join-token` on a member"

// UseJoinToken marks a join token as used by a node. It succeeds again for the same node only.
type UseJoinToken struct {
	Hash JoinHash `cbor:"1,keyasint"`
	Node NodeKey  `cbor:"2,keyasint"`
}

func (*UseJoinToken) Kind() Kind { return KindUseJoinToken }

func (c *UseJoinToken) apply(m *Machine, x *applyContext) Result {
	t, ok := m.membership.enrollment.tokens[c.Hash]
	switch {
	case c.Node == NodeKey{}:
		return refuse(Invalid, "a join token is used by the key of a node")
	case !ok || t.Deadline <= x.at:
		return refuse(Forbidden, UnknownJoinToken)
	case t.UsedBy != NodeKey{} && t.UsedBy != c.Node:
		return refuse(Forbidden, "the join token was used already: each lets one node in; make another with `grove operator join-token` on a member")
	}
	t.UsedBy = c.Node
	m.membership.enrollment.tokens[c.Hash] = t
	return Result{}
}

// Trust returns the certificate authorities that the nodes trust.
func (ms *Membership) Trust() Trust { return ms.enrollment.trust }

// PutTrust is one step of a rotation of the certificate authorities. Its version must be the next
// one: if two leaders propose the same step, the second proposal is refused.
type PutTrust struct {
	Trust Trust `cbor:"1,keyasint"`
}

func (*PutTrust) Kind() Kind { return KindPutTrust }

func (c *PutTrust) apply(m *Machine, _ *applyContext) Result {
	if c.Trust.Version != m.membership.enrollment.trust.Version+1 {
		return refuse(Invalid, "the trust is at version %d, this step leads to version %d", m.membership.enrollment.trust.Version, c.Trust.Version)
	}
	if err := c.Trust.check(); err != nil {
		return refuse(Invalid, "%v", err)
	}
	m.membership.enrollment.trust = c.Trust
	return Result{}
}
