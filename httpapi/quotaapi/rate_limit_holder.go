package quotaapi

import (
	"cmp"
	"crypto/sha256"
	"hash/maphash"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// holderID is the digest of an entity, a token or a metadata value.
type holderID = [16]byte

// noHolder stands for a token without an entity, or without a value for the metadata key.
var noHolder holderID

func holderOf(name string) holderID {
	if name == "" {
		return noHolder
	}
	sum := sha256.Sum256([]byte(name))
	return holderID(sum[:16])
}

const (
	holderCacheSize = 1 << 16
	// holderCacheTime is how long a node may miss that revoke-orphan has split a tree, or that a
	// token has gained or lost sudo.
	holderCacheTime = time.Minute
	// landmarkDistance is the average distance between the ancestors that a walk leaves in the cache.
	landmarkDistance = 32
	createPath       = "auth/token/create"
)

// holderFinder finds the holder for which the requests of a token count. That takes a walk up the
// tree for a child, so the result is cached. Storing it in each token would cost memory in clusters
// without such quotas.
//
// A walk also caches the result for a random sample of the ancestors, the landmarks, and ends at the
// first cached one. So a new token at any depth needs about landmarkDistance steps.
type holderFinder struct {
	node  request.Cluster
	seed  maphash.Seed
	cache func() *[holderCacheSize]atomic.Pointer[cachedHolder] // allocated on first use
}

type holderQuestion struct {
	token   string // the accessor, or the hash of a batch token
	holder  quota.HolderKind
	metaKey string
}

type cachedHolder struct {
	question holderQuestion
	holder   foundHolder
	until    token.Instant
}

// foundHolder is the answer to a holderQuestion.
type foundHolder struct {
	// issued is the token at which the walk has ended, "" for a batch token.
	issued token.Accessor
	// id follows the account of that token, and own is the ID with fsm.SwitchCreators off.
	id, own holderID
}

func newHolderFinder(node request.Cluster) *holderFinder {
	return &holderFinder{node: node, seed: maphash.MakeSeed(),
		cache: sync.OnceValue(func() *[holderCacheSize]atomic.Pointer[cachedHolder] {
			return new([holderCacheSize]atomic.Pointer[cachedHolder])
		})}
}

// find returns the holder of the token id, whose record is rec, or noHolder.
func (f *holderFinder) find(rq *request.Context, rec *token.Record, id token.ID, rule *quota.RateRule) holderID {
	if rule.Holder == quota.ByEntity {
		creator, _, _ := strings.Cut(rec.Login.Creators, " ") // an orphan counts for its creator
		return holderOf(cmp.Or(rec.Login.Entity, creator))
	}
	found := f.search(rq, rec, id, holderQuestion{tokenName(rec), rule.Holder, rule.MetaKey})
	if found.id != found.own && !f.node.Enforces(fsm.SwitchCreators) {
		return found.own
	}
	return found.id
}

// findCaller is find for the caller of a request. The recipient of a wrapping token is another party
// than its creator, so neither may use up the count of the other. Making it was counted.
func (f *holderFinder) findCaller(rq *request.Context, rule *quota.RateRule) holderID {
	if rq.Input.EphemeralLogin && (rule.Holder == quota.ByToken || rule.Holder == quota.ByTree) {
		return holderOf(rq.Caller.Login.Entity) // an OAuth2 client has a new token for each request
	}
	if !rq.Caller.HasPolicy(policy.Wrapping) {
		return f.find(rq, &rq.Caller, rq.Input.Token, rule)
	}
	alone := rq.Caller
	alone.Login = token.Login{}
	return f.find(rq, &alone, rq.Input.Token, rule)
}

// search answers a question about the token id, whose record is rec.
func (f *holderFinder) search(rq *request.Context, rec *token.Record, id token.ID, q holderQuestion) foundHolder {
	if q.endsAt(rec) {
		return f.answer(q, *rec)
	}
	if holder, ok := f.cached(q, rq.State.Now); ok {
		return holder
	}
	holder, landmarks := f.walk(q, *rec, rq.Tokens().ParentAccessor(rec, id), rq.State.Now)
	for _, q := range append(landmarks, q) {
		f.slot(q).Store(&cachedHolder{q, holder, rq.State.Now.Add(holderCacheTime)})
	}
	return holder
}

// issuedToken returns the token that stands for the caller in a count by token or by tree.
func (f *holderFinder) issuedToken(rq *request.Context, by quota.HolderKind) *token.Record {
	found := f.search(rq, &rq.Caller, rq.Input.Token, holderQuestion{token: tokenName(&rq.Caller), holder: by})
	if found.issued != rq.Caller.Accessor {
		if rec, alive := rq.Tokens().Find(fsm.Target{Accessor: found.issued}); alive {
			return &rec
		}
	}
	return &rq.Caller
}

// accountName returns the name of the token for which rec counts, which is itself unless its account
// names another one.
func accountName(rec *token.Record, by quota.HolderKind) token.Accessor {
	name, tree := rec.Login.Account.Holders()
	if by == quota.ByTree {
		name = tree
	}
	return cmp.Or(name, token.Accessor(tokenName(rec)))
}

// issuedMeta returns the metadata of a token that stands for itself, without regard to its account.
func (f *holderFinder) issuedMeta(rec token.Record) map[string]string {
	rec.Settled = true // the ancestors of an issued token have no say
	identity, _ := f.node.ServiceProfile(&rec)
	return identity.Meta
}

func tokenName(rec *token.Record) string {
	if rec.Type == token.Batch {
		return rec.Hash.String()
	}
	return string(rec.Accessor)
}

// endsAt reports whether rec stands for itself, whatever its parent is.
func (q holderQuestion) endsAt(rec *token.Record) bool {
	return rec.Orphan() || q.holder != quota.ByTree && rec.Role != ""
}

// answer returns the holder of a token that stands for itself.
func (f *holderFinder) answer(q holderQuestion, rec token.Record) foundHolder {
	own, name := tokenName(&rec), string(accountName(&rec, q.holder))
	if q.holder == quota.ByMeta {
		meta := f.issuedMeta(rec)
		own, name = meta[q.metaKey], rec.Login.Account.Apply(meta)[q.metaKey]
	}
	found := foundHolder{issued: rec.Accessor, id: holderOf(name)}
	if found.own = found.id; own != name {
		found.own = holderOf(own)
	}
	return found
}

// walk climbs from child, whose parent has the accessor next, to the token that stands for it. It
// also returns the landmarks on the way that are not cached.
func (f *holderFinder) walk(
	q holderQuestion, child token.Record, next token.Accessor, now token.Instant,
) (_ foundHolder, landmarks []holderQuestion) {
	var previous forest.TokenCopy
	for ancestor := range f.ancestors(next) {
		// Most ancestors need no decoding: a tree ends only at its top, and an ancestor that equals
		// the previous one has no role and no sudo either.
		rec := child
		if ancestor.Parent() == "" || q.holder != quota.ByTree && !ancestor.SameProperties(&previous) {
			if rec = ancestor.Record(); q.holder != quota.ByTree && f.node.HasSudo(&rec, createPath) {
				break
			}
		}
		child, previous = rec, ancestor
		if child.Accessor = ancestor.Accessor(); q.endsAt(&child) {
			break
		}
		if q.token = string(child.Accessor); maphash.String(f.seed, q.token)%landmarkDistance == 0 {
			if holder, ok := f.cached(q, now); ok {
				return holder, landmarks
			}
			landmarks = append(landmarks, q)
		}
	}
	return f.answer(q, child), landmarks
}

// ancestors yields a token and its ancestors. It holds the lock of the state only for short steps.
func (f *holderFinder) ancestors(first token.Accessor) func(func(forest.TokenCopy) bool) {
	return func(yield func(forest.TokenCopy) bool) {
		for next, step := first, 2; next != ""; step = min(2*step, landmarkDistance) {
			var chain []forest.TokenCopy
			f.node.View(func(v fsm.ClusterView) { chain = v.Tokens().Chain(next, step) })
			next = ""
			for _, t := range chain {
				if next = t.Parent(); !yield(t) {
					return
				}
			}
		}
	}
}

func (f *holderFinder) slot(q holderQuestion) *atomic.Pointer[cachedHolder] {
	return &f.cache()[maphash.Comparable(f.seed, q)%holderCacheSize]
}

func (f *holderFinder) cached(q holderQuestion, now token.Instant) (foundHolder, bool) {
	if c := f.slot(q).Load(); c != nil && c.question == q && now < c.until {
		return c.holder, true
	}
	return foundHolder{}, false
}
