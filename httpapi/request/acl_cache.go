package request

import (
	"cmp"
	"container/list"
	"encoding/binary"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
)

// aclCache caches compiled ACLs by their policy names and limits. It compiles a large policy once for
// all ACLs that contain it. When it exceeds its size in bytes, it evicts the oldest entries, but gives
// a second chance to an entry that was used since eviction last examined it. A hit takes no lock.
type aclCache struct {
	acls sync.Map // string to *cachedACL; mu serializes the changes

	mu       sync.Mutex
	maxBytes int       // 0: defaultACLCacheBytes
	bytes    int       // of all entries and shared policies
	recency  list.List // of *cachedACL; the next candidate for eviction is first
	shared   map[sharedKey]*sharedPolicy
}

// cachedACL is a compiled ACL and the last epoch at which it was known to be current.
type cachedACL struct {
	key    string
	acl    *acl.ACL // nil in an entry that caches a result of union
	names  []string // of all policies in acl
	epoch  atomic.Uint64
	used   atomic.Bool
	until  token.Instant // the first expiration in acl, 0 if there is none
	bytes  int           // without the shared policies
	shared []*sharedPolicy
	place  *list.Element
}

// sharedKey identifies one version of a policy by the address of its rules, which never change.
type sharedKey struct {
	rules   *policy.Rule
	anyCase int
}

// sharedPolicy is a large policy in compiled form. It exists as long as a cached ACL uses it.
type sharedPolicy struct {
	key      sharedKey
	compiled func() *acl.ACL // compiles on the first call
	bytes    int
	users    int
}

const (
	defaultACLCacheBytes = 64 << 20
	// minSharedPolicy is the compiled size from which a policy is shared. Smaller ones are merged
	// for each list, because every shared policy costs a request one more lookup.
	minSharedPolicy = 16 << 10
	// cachedACLBytes is the memory of an entry without rules, and sharedUseBytes that of one use of
	// a shared policy.
	cachedACLBytes = 640
	sharedUseBytes = 32
	// minCachedUnion is the number of names from which union caches its result, because sorting
	// them takes longer than a lookup.
	minCachedUnion = 24
)

// The first byte of a key tells the kind of its entry.
const (
	aclKey   = 'a'
	unionKey = 'u'
)

// LimitACLCache sets the memory for compiled policies. It must be called before the first request.
func (n *Node) LimitACLCache(bytes int) { n.acls.maxBytes = bytes }

// get returns the cached ACL, or nil if there is none or one of its policies has changed or expired. It
// reads the clock only for an ACL that expires.
func (c *aclCache) get(v fsm.ScopeView, r *rights, clock func() token.Instant) *acl.ACL {
	var buffer [256]byte
	found := c.find(appendCacheKey(buffer[:0], r))
	if found == nil {
		return nil
	}
	epoch := found.epoch.Load()
	if v.Rules().PoliciesChanged(found.names, epoch) {
		return nil
	}
	if found.until != 0 && found.until <= v.Now(clock()) {
		return nil
	}
	if epoch != v.Epoch() { // other policies have changed
		found.epoch.Store(v.Epoch())
	}
	return found.acl
}

// find returns an entry and marks it as used, or returns nil.
func (c *aclCache) find(key []byte) *cachedACL {
	value, ok := c.acls.Load(string(key))
	if !ok {
		return nil
	}
	found := value.(*cachedACL)
	if !found.used.Load() { // writing on every hit would make all cores fetch the entry again
		found.used.Store(true)
	}
	return found
}

// union returns names sorted and without duplicates. It may reorder names, and callers must not modify the result.
// The result for a long list is cached, because a person's groups yield the same one for every request.
func (c *aclCache) union(names []string) []string {
	if len(names) < minCachedUnion {
		slices.Sort(names)
		return slices.Compact(names)
	}
	key := appendNames(append(make([]byte, 0, 16*len(names)), unionKey), names)
	if found := c.find(key); found != nil {
		return found.names
	}
	slices.Sort(names)
	e := &cachedACL{key: string(key), names: slices.Clip(slices.Compact(names))}
	e.bytes = cachedACLBytes + len(key) + footprint.Lists(names)
	c.store(e)
	return e.names
}

// compileAndStore compiles and caches an ACL. It does not need the state machine's lock.
func (c *aclCache) compileAndStore(r *rights, p *loadedRights) *acl.ACL {
	e := &cachedACL{key: string(appendCacheKey(nil, r))}
	e.epoch.Store(p.epoch)
	e.bytes = cachedACLBytes + len(e.key) + acl.RulesFootprint(p.rules)
	e.acl = c.compile(e, p.own, r.anyCase)
	if r.hasLimits() {
		var ceilings []acl.Ceiling
		for _, one := range slices.Concat(p.ceilings, p.withheld) {
			ceilings = append(ceilings, acl.Ceiling{
				ACL: c.compile(e, one.policySet, r.anyCase), OfCreator: one.ofCreator,
			})
			e.bytes += cachedACLBytes
		}
		for _, one := range p.denying {
			ceilings = append(ceilings, acl.Ceiling{ACL: c.compile(e, one.policySet, r.anyCase), OnlyDenies: true})
			e.bytes += cachedACLBytes
		}
		e.acl = acl.Limit(e.acl, p.rules, ceilings, r.anyCase)
	}
	c.store(e)
	return e.acl
}

// compile compiles one list of policies, and adds its names and its memory to e.
func (c *aclCache) compile(e *cachedACL, p policySet, anyCase int) *acl.ACL {
	e.names = append(e.names, p.names...)
	e.bytes += footprint.Lists(p.names)
	var small []policy.Policy
	var parts []*acl.ACL
	for _, one := range p.list {
		e.until = policy.Earlier(e.until, one.FirstExpiration())
		size := acl.Footprint(&one)
		if size < minSharedPolicy {
			small = append(small, one)
			e.bytes += size
			continue
		}
		s := c.acquireShared(one, anyCase, size)
		e.shared = append(e.shared, s)
		e.bytes += sharedUseBytes
		parts = append(parts, s.compiled())
	}
	return acl.Combine(append(parts, acl.CompileCaseInsensitive(small, anyCase))...)
}

// acquireShared returns the shared form of a policy with one more user.
func (c *aclCache) acquireShared(p policy.Policy, anyCase, size int) *sharedPolicy {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := sharedKey{&p.Rules[0], anyCase}
	s := c.shared[key]
	if s == nil {
		compile := func() *acl.ACL { return acl.CompileCaseInsensitive([]policy.Policy{p}, anyCase) }
		s = &sharedPolicy{key: key, compiled: sync.OnceValue(compile), bytes: size}
		if c.shared == nil {
			c.shared = map[sharedKey]*sharedPolicy{}
		}
		c.shared[key] = s
		c.bytes += size
	}
	s.users++
	return s
}

// store adds an entry and evicts others to make room. The newest entry stays even if it is larger
// than the cache: its token would otherwise compile it for every request.
func (c *aclCache) store(e *cachedACL) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old, ok := c.acls.Load(e.key); ok {
		c.remove(old.(*cachedACL))
	}
	c.bytes += e.bytes
	for spared := 0; c.bytes > cmp.Or(c.maxBytes, defaultACLCacheBytes) && c.recency.Len() > 0; {
		oldest := c.recency.Front().Value.(*cachedACL)
		// spared bounds the loop, because concurrent requests may mark all entries as used again.
		if oldest.used.Swap(false) && spared < c.recency.Len() {
			c.recency.MoveToBack(oldest.place)
			spared++
		} else {
			c.remove(oldest)
		}
	}
	e.place = c.recency.PushBack(e)
	c.acls.Store(e.key, e)
}

// remove deletes an entry, and the shared policies that only it has used. c.mu is held.
func (c *aclCache) remove(e *cachedACL) {
	c.acls.Delete(e.key)
	c.recency.Remove(e.place)
	c.bytes -= e.bytes
	for _, s := range e.shared {
		s.users--
		if s.users == 0 {
			delete(c.shared, s.key)
			c.bytes -= s.bytes
		}
	}
}

// appendCacheKey appends the cache key of an ACL. Lists and names are length-prefixed: with a
// separator, a single crafted name could get the key, and thus the rights, of a whole list.
func appendCacheKey(b []byte, r *rights) []byte {
	b = append(append(append(b, aclKey), r.home...), 0)
	b = appendNames(binary.AppendUvarint(b, uint64(r.anyCase)), r.names)
	if !r.hasLimits() {
		return b
	}
	b = appendNames(appendNames(b, r.withheld), r.creatorWithheld)
	b = binary.AppendUvarint(b, uint64(len(r.denying)))
	for _, names := range r.denying {
		b = appendNames(b, names)
	}
	b = binary.AppendUvarint(b, uint64(len(r.scopes)))
	for _, scope := range r.scopes {
		b = appendNames(appendNames(b, scope), r.unscoped)
	}
	return append(appendNames(strconv.AppendBool(b, r.ceilings), r.creatorNames), r.limits...)
}

func appendNames(b []byte, names []string) []byte {
	b = binary.AppendUvarint(b, uint64(len(names)))
	for _, n := range names {
		b = append(binary.AppendUvarint(b, uint64(len(n))), n...)
	}
	return b
}

// policySet holds the contents of a list of policies.
type policySet struct {
	names []string
	list  []policy.Policy // those that exist
}

// loadPolicies reads the named policies without what has expired. A missing policy grants nothing.
func loadPolicies(v fsm.ScopeView, names []string, now token.Instant) policySet {
	p := policySet{names: names}
	for _, n := range names {
		switch n {
		case policy.Root:
			p.list = append(p.list, policy.Policy{Name: policy.Root})
		case policy.Wrapping:
			p.list = append(p.list, acl.WrappingPolicy())
		default:
			if one, ok := v.Rules().LivePolicy(n, now); ok {
				p.list = append(p.list, one.InForce(now))
			}
		}
	}
	return p
}
