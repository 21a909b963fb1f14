package members

import (
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// maxJoinTokens is the largest number of valid join tokens.
const maxJoinTokens = 1000

// MaxJoinTTL is the longest lifetime of a join token.
const MaxJoinTTL = 24 * time.Hour

// JoinHash is the stored form of a join token: the SHA-256 of a public key. The token holds the
// private key, and the joining node proves that it has this key. The token cannot be derived from
// its hash.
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

// joinTokens holds the join tokens, used or not, until they expire.
type joinTokens map[JoinHash]JoinToken

// dropExpired removes the join tokens whose deadline has passed.
func (tokens joinTokens) dropExpired(at token.Instant) {
	for h, t := range tokens { // order: deletes only
		if t.Deadline <= at {
			delete(tokens, h)
		}
	}
}

func (tokens joinTokens) check() error {
	if len(tokens) > maxJoinTokens {
		return fmt.Errorf("%d join tokens, at most %d", len(tokens), maxJoinTokens)
	}
	for h, t := range tokens { // order: any failure will do
		if t.Hash != h || t.Deadline == 0 {
			return fmt.Errorf("join token %s with deadline %d is stored as %s", t.Hash, t.Deadline, h)
		}
	}
	return nil
}

// rows returns the join tokens, sorted by hash.
func (tokens joinTokens) rows() []JoinToken {
	rows := make([]JoinToken, 0, len(tokens))
	for _, t := range tokens { // order: sorted below
		rows = append(rows, t)
	}
	slices.SortFunc(rows, func(x, y JoinToken) int { return slices.Compare(x.Hash[:], y.Hash[:]) })
	return rows
}

// JoinToken returns the join token with hash h, used or not, if it has not expired.
func (ms *Membership) JoinToken(h JoinHash, now token.Instant) (JoinToken, bool) {
	t, ok := ms.joinTokens[h]
	return t, ok && t.Deadline > ms.meta.Now(now)
}

// PutJoinToken adds a join token that is valid for TTL.
type PutJoinToken struct {
	Caller core.Caller   `cbor:"1,keyasint"`
	Hash   JoinHash      `cbor:"2,keyasint"`
	TTL    time.Duration `cbor:"3,keyasint"`
}

func (*PutJoinToken) Kind() core.Kind                      { return KindPutJoinToken }
func (*PutJoinToken) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*PutJoinToken) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }
func (c *PutJoinToken) Sender() core.Caller                { return c.Caller }

// Apply also removes expired join tokens.
func (c *PutJoinToken) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	switch {
	case c.Hash == JoinHash{}:
		return core.Refuse(core.Invalid, refusal.JoinTokenWithoutHash)
	case c.TTL <= 0 || c.TTL > MaxJoinTTL:
		return core.Refuse(core.Invalid, refusal.InvalidJoinTTL, MaxJoinTTL)
	}
	Of(m).joinTokens.dropExpired(x.At)
	if _, ok := Of(m).joinTokens[c.Hash]; ok {
		return core.Refuse(core.Invalid, refusal.DuplicateJoinToken)
	}
	if len(Of(m).joinTokens) >= maxJoinTokens {
		return core.Refuse(core.Invalid, refusal.TooManyJoinTokens, maxJoinTokens)
	}
	Of(m).joinTokens[c.Hash] = JoinToken{Hash: c.Hash, Deadline: x.At.Add(c.TTL)}
	return core.Result{}
}

// UnknownJoinToken is the error text for an unknown or expired join token.
const UnknownJoinToken = refusal.UnknownJoinTokenText

// UseJoinToken marks a join token as used by a node. It succeeds again for the same node only.
type UseJoinToken struct {
	Hash JoinHash `cbor:"1,keyasint"`
	Node NodeKey  `cbor:"2,keyasint"`
}

func (*UseJoinToken) Kind() core.Kind                      { return KindUseJoinToken }
func (*UseJoinToken) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*UseJoinToken) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }

func (c *UseJoinToken) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	t, ok := Of(m).joinTokens[c.Hash]
	switch {
	case c.Node == NodeKey{}:
		return core.Refuse(core.Invalid, refusal.JoinWithoutNodeKey)
	case !ok || t.Deadline <= x.At:
		return core.Refuse(core.Forbidden, refusal.UnknownJoinToken)
	case t.UsedBy != NodeKey{} && t.UsedBy != c.Node:
		return core.Refuse(core.Forbidden, refusal.JoinTokenUsed)
	}
	t.UsedBy = c.Node
	Of(m).joinTokens[c.Hash] = t
	return core.Result{}
}
