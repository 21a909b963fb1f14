package fsm

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// Member holds the addresses and the version of a node.
type Member struct {
	ID          string `cbor:"1,keyasint"`
	APIAddr     string `cbor:"2,keyasint"`
	ClusterAddr string `cbor:"3,keyasint"`
	Version     string `cbor:"4,keyasint"`
	Hostname    string `cbor:"5,keyasint,omitempty"`
}

// Membership holds the addresses of the members, the autopilot configuration, and the data
// directory that belongs to each node ID.
type Membership struct {
	members      map[string]Member
	autopilot    Autopilot
	set          bool                   // autopilot was configured, and is not the default
	incarnations map[string]nodeHistory // by node ID
	enrollment   enrollment

	meta *metadata
}

func newMembership(meta *metadata) Membership {
	return Membership{members: map[string]Member{}, autopilot: DefaultAutopilot(), incarnations: map[string]nodeHistory{}, enrollment: newEnrollment(), meta: meta}
}

// Get returns the announced addresses of a node.
func (ms *Membership) Get(id string) (Member, bool) {
	mb, ok := ms.members[id]
	return mb, ok
}

// All returns all announced nodes, sorted by ID.
func (ms *Membership) All() []Member { return sortedValues(ms.members) }

// clone copies everything that apply may change, for the machine with the given metadata.
func (ms *Membership) clone(meta *metadata) Membership {
	c := *ms
	c.meta = meta
	c.members, c.incarnations, c.enrollment.tokens = maps.Clone(ms.members), maps.Clone(ms.incarnations), maps.Clone(ms.enrollment.tokens)
	return c
}

func (ms *Membership) check() error {
	for node, l := range ms.incarnations { // order: any failure will do
		if node == "" || l.current == "" && len(l.former) == 0 || len(l.former) > maxFormerIncarnations || slices.Contains(l.former, l.current) {
			return fmt.Errorf("node %q has incarnation %q and former ones %q", node, l.current, l.former)
		}
	}
	if err := ms.autopilot.check(); err != nil {
		return fmt.Errorf("autopilot: %w", err)
	}
	for id, mb := range ms.members { // order: any failure will do
		if mb.ID != id {
			return fmt.Errorf("member %q is stored as %q", mb.ID, id)
		}
	}
	return nil
}

// memberRows are the snapshot rows of a Membership.
type memberRows struct {
	members      []Member
	autopilot    []Autopilot
	incarnations []IncarnationRow
	joins        []JoinToken
	trust        []Trust
}

func (ms *Membership) rows() memberRows {
	return memberRows{members: sortedValues(ms.members), autopilot: ms.autopilotRows(), incarnations: ms.incarnationRows(), joins: ms.enrollment.rows(), trust: ms.enrollment.trustRows()}
}

// AnnounceMember records the addresses of a node and replaces an earlier record. With Removed it
// deletes the record.
type AnnounceMember struct {
	Member  Member `cbor:"1,keyasint"`
	Removed bool   `cbor:"2,keyasint,omitempty"`
}

func (*AnnounceMember) Kind() Kind { return KindAnnounceMember }

func (c *AnnounceMember) apply(m *Machine, _ *applyContext) Result {
	switch {
	case c.Member.ID == "":
		return refuse(Invalid, "a member needs an id")
	case c.Removed:
		delete(m.membership.members, c.Member.ID)
		m.membership.clearIncarnation(c.Member.ID)
	default:
		m.membership.members[c.Member.ID] = c.Member
	}
	return Result{}
}

// Autopilot configures the leader's automatic management of servers. It is replicated, so that
// every leader uses the same settings. Names and defaults are those of Vault.
type Autopilot struct {
	// CleanupDeadServers removes dead servers from the Raft configuration.
	CleanupDeadServers bool `cbor:"1,keyasint,omitempty"`
	// LastContactThreshold is the longest time without contact for a healthy server.
	LastContactThreshold time.Duration `cbor:"2,keyasint"`
	// DeadServerLastContactThreshold is the time without contact after which a server is dead.
	DeadServerLastContactThreshold time.Duration `cbor:"3,keyasint"`
	// MaxTrailingLogs is the largest number of log entries that a healthy server may be behind.
	MaxTrailingLogs uint64 `cbor:"4,keyasint"`
	// MinQuorum is the number of voters that a clean-up always leaves.
	MinQuorum uint64 `cbor:"5,keyasint,omitempty"`
	// ServerStabilizationTime is the time for which a new server must be healthy before it becomes
	// a voter.
	ServerStabilizationTime time.Duration `cbor:"6,keyasint"`
}

// leastMinQuorum is the smallest MinQuorum that CleanupDeadServers allows.
const leastMinQuorum = 3

// DefaultAutopilot returns the settings that apply until PutAutopilot changes them.
func DefaultAutopilot() Autopilot {
	return Autopilot{
		LastContactThreshold: 10 * time.Second, DeadServerLastContactThreshold: 24 * time.Hour,
		MaxTrailingLogs: 1000, ServerStabilizationTime: 10 * time.Second,
	}
}

func (a *Autopilot) check() error {
	switch {
	case a.LastContactThreshold <= 0 || a.DeadServerLastContactThreshold <= 0:
		return fmt.Errorf("last_contact_threshold and dead_server_last_contact_threshold must be more than nothing")
	case a.ServerStabilizationTime < 0:
		return fmt.Errorf("server_stabilization_time cannot be negative")
	case a.CleanupDeadServers && a.MinQuorum < leastMinQuorum:
		return fmt.Errorf("min_quorum must be set when cleanup_dead_servers is set and it should at least be %d; cleanup_dead_servers: %t, min_quorum: %d", leastMinQuorum, a.CleanupDeadServers, a.MinQuorum)
	}
	return nil
}

// Autopilot returns the autopilot configuration.
func (ms *Membership) Autopilot() Autopilot { return ms.autopilot }

// PutAutopilot changes the autopilot configuration. Nil fields stay as they are.
type PutAutopilot struct {
	Caller                         Caller         `cbor:"1,keyasint,omitzero"`
	CleanupDeadServers             *bool          `cbor:"2,keyasint,omitempty"`
	LastContactThreshold           *time.Duration `cbor:"3,keyasint,omitempty"`
	DeadServerLastContactThreshold *time.Duration `cbor:"4,keyasint,omitempty"`
	MaxTrailingLogs                *uint64        `cbor:"5,keyasint,omitempty"`
	MinQuorum                      *uint64        `cbor:"6,keyasint,omitempty"`
	ServerStabilizationTime        *time.Duration `cbor:"7,keyasint,omitempty"`
}

func (*PutAutopilot) Kind() Kind       { return KindPutAutopilot }
func (c *PutAutopilot) caller() Caller { return c.Caller }

// apply changes nothing if the resulting configuration is invalid.
func (c *PutAutopilot) apply(m *Machine, _ *applyContext) Result {
	a := m.membership.autopilot
	setIfPresent(&a.CleanupDeadServers, c.CleanupDeadServers)
	setIfPresent(&a.LastContactThreshold, c.LastContactThreshold)
	setIfPresent(&a.DeadServerLastContactThreshold, c.DeadServerLastContactThreshold)
	setIfPresent(&a.MaxTrailingLogs, c.MaxTrailingLogs)
	setIfPresent(&a.MinQuorum, c.MinQuorum)
	setIfPresent(&a.ServerStabilizationTime, c.ServerStabilizationTime)
	if err := a.check(); err != nil {
		return refuse(Invalid, "%v", err)
	}
	m.membership.autopilot, m.membership.set = a, true
	return Result{}
}

func setIfPresent[T any](dst, to *T) {
	if to != nil {
		*dst = *to
	}
}

// autopilotRows returns the configuration as a list of at most one row.
func (ms *Membership) autopilotRows() []Autopilot {
	if !ms.set {
		return nil
	}
	return []Autopilot{ms.autopilot}
}

// restore sets the autopilot configuration from its only row.
func (ms *Membership) restore(a Autopilot) error {
	if ms.set {
		return fmt.Errorf("a second configuration of the autopilot")
	}
	ms.autopilot, ms.set = a, true
	return nil
}

// Incarnation assigns a node ID to a data directory, which is identified by a random ID made with
// it. A node that lost its data and returns under its old node ID has a new incarnation.
type Incarnation struct {
	Node string `cbor:"1,keyasint"`
	ID   string `cbor:"2,keyasint"`
}

// AdmitNode assigns a node ID to a data directory. The directory that had the node ID before is
// refused from then on. AnnounceMember with Removed releases the node ID.
type AdmitNode struct {
	Node Incarnation `cbor:"1,keyasint"`
}

func (*AdmitNode) Kind() Kind { return KindAdmitNode }

func (c *AdmitNode) apply(m *Machine, _ *applyContext) Result {
	if c.Node.Node == "" || c.Node.ID == "" {
		return refuse(Invalid, "an admission needs a node and its birth")
	}
	m.membership.setIncarnation(c.Node)
	return Result{}
}

// nodeHistory lists the data directories of a node ID: the current one, "" if the node is no
// member, and the former ones, oldest first.
//
// Only known former directories are refused. This replica may be behind: a directory that it does
// not know may have been admitted by a later entry and belong to the leader. Refusing it would cut
// this replica off from that entry.
type nodeHistory struct {
	current string
	former  []string
}

// maxFormerIncarnations bounds nodeHistory.former.
const maxFormerIncarnations = 16

// setIncarnation assigns a node ID to a data directory.
func (ms *Membership) setIncarnation(b Incarnation) {
	l := ms.incarnations[b.Node].withoutCurrent()
	l.current, l.former = b.ID, slices.DeleteFunc(l.former, func(old string) bool { return old == b.ID })
	ms.incarnations[b.Node] = l
}

// clearIncarnation releases a node ID.
func (ms *Membership) clearIncarnation(node string) {
	if l, ok := ms.incarnations[node]; ok {
		ms.incarnations[node] = l.withoutCurrent()
	}
}

// withoutCurrent moves the current directory to the former ones. The result shares no memory with
// l, which a Frozen may refer to.
func (l nodeHistory) withoutCurrent() nodeHistory {
	former := slices.Clone(l.former)
	if l.current != "" {
		former = append(former, l.current)
	}
	return nodeHistory{former: former[max(0, len(former)-maxFormerIncarnations):]}
}

// Incarnation returns the ID of the data directory that belongs to a node ID, "" if none is known.
func (ms *Membership) Incarnation(node string) string { return ms.incarnations[node].current }

// Incarnations returns the current data directories of all nodes, sorted by node ID.
func (ms *Membership) Incarnations() []Incarnation {
	var all []Incarnation
	for _, r := range ms.incarnationRows() {
		if r.ID != "" {
			all = append(all, Incarnation{Node: r.Node, ID: r.ID})
		}
	}
	return all
}

// IncarnationReplaced reports whether node has moved from the data directory id to another one.
// It is false for directories that this replica does not know.
func (ms *Membership) IncarnationReplaced(node, id string) bool {
	l := ms.incarnations[node]
	return l.current != "" && l.current != id && slices.Contains(l.former, id)
}

// IncarnationRow is a nodeHistory in a snapshot.
type IncarnationRow struct {
	Node   string   `cbor:"1,keyasint"`
	ID     string   `cbor:"2,keyasint"`
	Former []string `cbor:"3,keyasint,omitempty"`
}

// incarnationRows returns all histories, sorted by node ID.
func (ms *Membership) incarnationRows() []IncarnationRow {
	rows := make([]IncarnationRow, 0, len(ms.incarnations))
	for _, node := range slices.Sorted(maps.Keys(ms.incarnations)) {
		l := ms.incarnations[node]
		rows = append(rows, IncarnationRow{Node: node, ID: l.current, Former: l.former})
	}
	return rows
}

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
