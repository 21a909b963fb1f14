package request

import (
	"encoding/binary"
	"sync"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
)

// aclCache caches compiled ACLs by their list of policy names.
type aclCache struct {
	mu   sync.Mutex
	acls map[string]cachedACL
}

// cachedACL is a compiled ACL and the last epoch at which it was known to be current.
type cachedACL struct {
	acl   *acl.ACL
	epoch uint64
}

// maxCachedACLs is the size at which the cache is emptied.
const maxCachedACLs = 10_000

// get returns the cached ACL, or nil if there is none or one of its policies has changed. For
// anyCase, see acl.CompileCaseInsensitive.
func (c *aclCache) get(m *fsm.Machine, names []string, anyCase int) *acl.ACL {
	var buffer [128]byte
	key := appendCacheKey(buffer[:0], names, anyCase)
	c.mu.Lock()
	defer c.mu.Unlock()
	found, ok := c.acls[string(key)]
	switch {
	case !ok || m.Rules().PoliciesChanged(names, found.epoch):
		return nil
	case found.epoch != m.Epoch(): // other policies have changed
		found.epoch = m.Epoch()
		c.acls[string(key)] = found
	}
	return found.acl
}

// compileAndStore compiles and caches an ACL. It does not need the state machine's lock.
func (c *aclCache) compileAndStore(names []string, anyCase int, p policySet) *acl.ACL {
	a := acl.CompileCaseInsensitive(p.list, anyCase)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.acls == nil || len(c.acls) >= maxCachedACLs {
		c.acls = map[string]cachedACL{}
	}
	c.acls[string(appendCacheKey(nil, names, anyCase))] = cachedACL{a, p.epoch}
	return a
}

// appendCacheKey appends the cache key of a policy list. Names are length-prefixed: with a
// separator, a single crafted name could get the key, and thus the rights, of a whole list.
func appendCacheKey(b []byte, names []string, anyCase int) []byte {
	b = binary.AppendUvarint(b, uint64(anyCase))
	for _, n := range names {
		b = append(binary.AppendUvarint(b, uint64(len(n))), n...)
	}
	return b
}

// policySet holds the contents of a list of policies at one epoch.
type policySet struct {
	list  []policy.Policy
	epoch uint64
}

// loadPolicies reads the named policies. A missing policy grants nothing.
func loadPolicies(m *fsm.Machine, names []string) policySet {
	p := policySet{epoch: m.Epoch()}
	for _, n := range names {
		switch n {
		case policy.Root:
			p.list = append(p.list, policy.Policy{Name: policy.Root})
		case policy.Wrapping:
			p.list = append(p.list, acl.WrappingPolicy())
		default:
			if one, ok := m.Rules().Policy(n); ok {
				p.list = append(p.list, one)
			}
		}
	}
	return p
}

// Policies returns those of the named policies that exist.
func (n *Node) Policies(names []string) (found []policy.Policy) {
	n.Store.View(func(m *fsm.Machine) { found = loadPolicies(m, names).list })
	return found
}

// TokenACL returns the ACL of a token. It compiles outside the state machine's lock, because a long
// policy would block apply. For anyCase, see acl.CompileCaseInsensitive.
func (n *Node) TokenACL(rec *token.Record, anyCase int) *acl.ACL {
	var rules *acl.ACL
	var p policySet
	n.Store.View(func(m *fsm.Machine) {
		if rules = n.acls.get(m, rec.Policies, anyCase); rules == nil {
			p = loadPolicies(m, rec.Policies)
		}
	})
	if rules == nil {
		rules = n.acls.compileAndStore(rec.Policies, anyCase, p)
	}
	return rules
}
