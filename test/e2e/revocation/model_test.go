package revocation

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/test/databasetest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/testservices"
)

const (
	longTTL  = time.Hour
	briefTTL = 8 * time.Second
	// briefSuffix ends the names of the roles whose leases have briefTTL.
	briefSuffix = "-brief"
)

// model is what the test knows from its own steps and from Grove's answers.
type model struct {
	tokens  []*token
	leases  []*lease
	servers []*server       // in the order of their start
	lost    *grovetest.Node // nil while all nodes run
	repairs []func()        // one for each present fault

	// present is the primary at the connection's address.
	present *server
	// addresses are those that the connection has had, in the order in which Grove numbers them.
	addresses []*relay

	lastUnanswered time.Time // of the last creation whose result is unknown
}

type token struct {
	name, value, accessor string
	creator               *token // nil for the root token
	orphan                bool
	ended                 bool
}

// descendsFrom reports whether t is source, or was made by it or its descendants.
func (t *token) descendsFrom(source *token) bool {
	return t == source || (t.creator != nil && t.creator.descendsFrom(source))
}

// isInTreeOf is descendsFrom without the orphans.
func (t *token) isInTreeOf(top *token) bool {
	return t == top || (t.creator != nil && !t.orphan && t.creator.isInTreeOf(top))
}

type lease struct {
	name, id string
	user     login
	token    *token
	// expires is the earliest time at which the lease may expire. firstExpiry is that time before any renewal.
	expires, firstExpiry time.Time

	revoked bool // Grove has acknowledged a revocation that covers the lease
	dead    bool // a lookup has failed
	gone    bool // Grove has said that the user is removed

	session   session // of the user, or nil
	sessionAt *server
	objects   []string         // queries that use the user's views and functions
	refusedBy map[*server]bool // the servers that have refused the user since the lease is gone
}

// isBrief reports whether the lease expires during the seed.
func (l *lease) isBrief() bool { return time.Until(l.expires) <= briefTTL }

// fault is the condition of a server.
type fault string

const (
	paused   fault = "paused"
	cutOff   fault = "cut off"
	readOnly fault = "read-only"
	shutDown fault = "shut down"
	lagging  fault = "lagging"
	// The address of a balanced server also leads to its replica, or only there.
	balanced fault = "behind a balancer"
)

type server struct {
	*testservices.Database
	name  string
	relay *relay // its latest address for Grove, which a replica may lack; the test logs in directly
	fault fault  // "" if it has none
	// retired servers are at no address that Grove must try, so they are not judged.
	retired bool

	// A primary and its replica share the pair, and each is the partner of the other. Both are nil without a replica.
	pair    *databasetest.Pair
	partner *server
}

func (s *server) works() bool { return s.fault == "" }

func (s *server) isReplica() bool { return s.pair != nil && s.pair.Replica == s.Database }

// primaries includes those at earlier addresses.
func (m *model) primaries() []*server {
	return filter(m.servers, func(s *server) bool { return !s.retired && !s.isReplica() })
}

func (m *model) workingServers() []*server { return filter(m.primaries(), (*server).works) }

// judgedServers returns the primaries at which the test can try to log in.
func (m *model) judgedServers() []*server {
	return filter(m.primaries(), func(s *server) bool { return s.fault != paused && s.fault != shutDown })
}

func (m *model) databasesWork() bool {
	return !slices.ContainsFunc(m.servers, func(s *server) bool { return !s.retired && !s.works() })
}

func (m *model) liveTokens() []*token {
	return filter(m.tokens, func(t *token) bool { return !t.ended })
}

// liveLeases includes the expired leases, so that the choices of a seed do not depend on its speed.
func (m *model) liveLeases() []*lease {
	return filter(m.leases, func(l *lease) bool { return !l.revoked })
}

func (m *model) hasLiveToken() bool     { return len(m.liveTokens()) > 0 }
func (m *model) hasLiveLease() bool     { return len(m.liveLeases()) > 0 }
func (m *model) hasWorkingServer() bool { return len(m.workingServers()) > 0 }

// endTokens records the end of some tokens, and so of their leases.
func (m *model) endTokens(ends func(*token) bool) {
	for _, t := range m.tokens {
		t.ended = t.ended || ends(t)
	}
	for _, l := range m.leases {
		l.revoked = l.revoked || l.token.ended
	}
}

func filter[T any](list []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(v T) bool { return !keep(v) })
}
