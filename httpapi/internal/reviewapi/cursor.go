package reviewapi

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/holderwalk"
	"github.com/tokengrove/grove/httpapi/request"
)

// moment identifies a state of the replica.
type moment struct {
	revokedpath.Version
	epoch uint64
}

func currentMoment(rq *request.Context) (m moment) {
	rq.Scope().View(func(v fsm.ScopeView) { m = moment{v.StateVersion(), v.Epoch()} })
	return m
}

// cursor is all that a review remembers between its pages. It is encrypted, and its numbers have a fixed
// width, because they count the tokens and the changes of all namespaces:
//
//	cursorHeader, big-endian | key of the position
type cursor struct {
	cursorHeader
	after    holderwalk.Position
	restores uint64
	// context binds the ciphertext to its question, and to the history of the state. A restore or a
	// promotion counts as a restore, and so ends all cursors.
	context []byte
}

type cursorHeader struct {
	// Digest is that of the policies and identities at the first page, and still was at Epoch.
	Digest  [sha256.Size]byte
	Epoch   uint64
	Changed bool

	Kind, Depth uint8
	Created     int64
	Seq         uint64
}

var errCursor = apierror.BadRequest("after: want the value of next from a page with the same question; " +
	"after a restore or a promotion, start the review again")

// openCursor returns the cursor in the field "after", or that of a new review.
func openCursor(rq *request.Context, q *question, walk *holderwalk.Walk, start moment) (c *cursor, err error) {
	if rq.Node.Keys == nil {
		return nil, request.ErrNoKeys
	}
	c = &cursor{restores: start.Restores, context: fmt.Appendf(nil, "holders %d %q", start.Restores, []any{
		rq.State.Cluster.ClusterID, rq.Namespace.ID, q.namespace.ID, rq.Fields.Text("path"), q.capability, q.policy, q.kinds,
	})}
	after := rq.Fields.Text("after")
	if after == "" {
		c.Epoch = start.epoch
		c.Digest, err = digestRights(rq, walk)
		return c, err
	}
	sealed, err := base64.RawURLEncoding.DecodeString(after)
	if err != nil {
		return nil, errCursor
	}
	plain, err := rq.Node.Keys.Open(sealed, c.context)
	if err != nil {
		return nil, errCursor
	}
	size, err := binary.Decode(plain, binary.BigEndian, &c.cursorHeader)
	c.after = holderwalk.Position{
		Kind: int(c.Kind), Depth: int(c.Depth), Key: string(plain[size:]), Token: forest.Position{Number: c.Created, Seq: c.Seq},
	}
	return c, err
}

func (c *cursor) seal(rq *request.Context, next *holderwalk.Position) (string, error) {
	c.Kind, c.Depth = uint8(next.Kind), uint8(next.Depth)
	c.Created, c.Seq = next.Token.Number, next.Token.Seq
	plain, err := binary.Append(nil, binary.BigEndian, &c.cursorHeader)
	if err != nil {
		return "", err
	}
	sealed, err := rq.Node.Keys.Seal(append(plain, next.Key...), c.context)
	return base64.RawURLEncoding.EncodeToString(sealed), err
}

// noteChanges runs at the end of a page. The epoch alone would report the changes of other namespaces too.
func (c *cursor) noteChanges(rq *request.Context, q *question) error {
	now := currentMoment(rq)
	if now.Restores != c.restores {
		return errCursor
	}
	if c.Changed || now.epoch == c.Epoch {
		return nil
	}
	walk, err := holderwalk.New(rq, q.namespace)
	if err != nil {
		return err
	}
	digest, err := digestRights(rq, walk)
	c.Epoch, c.Changed = now.epoch, digest != c.Digest
	return err
}

// digestRights returns a digest of the policies, token roles, offers, groups and entities in the scopes of
// a walk. It does not depend on their order, which differs between replicas.
func digestRights(rq *request.Context, walk *holderwalk.Walk) (digest [sha256.Size]byte, err error) {
	var text []byte
	add := func(values ...any) bool {
		text = fmt.Appendln(text[:0], values...)
		for i, b := range sha256.Sum256(text) {
			digest[i] ^= b
		}
		err = cmp.Or(err, rq.Pacer().Pace())
		return err == nil
	}
	for _, s := range walk.Scopes {
		for _, p := range s.Reader.Policies() {
			add(s.ID, p.Name, p.Version(), p.Expiration, p.TemplatesActive(), p.Text)
		}
		add(s.ID, s.Offers)
		s.State.Roles(func(name string, r role.Role) bool { return add(s.ID, name, r) })
		s.State.Identities().Groups(func(g *identity.Group) bool { return add(g.ID, g.Version, g.Epoch) })
		s.State.Identities().Entities(func(e identity.Entity) bool {
			e.LastLogin = 0
			return add(e)
		})
	}
	return digest, err
}
