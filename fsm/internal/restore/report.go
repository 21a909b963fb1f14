package restore

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// RestoreReport describes the effect of restoring a snapshot.
type RestoreReport struct {
	Cluster string        `json:"cluster_id"` // ID of the cluster that the snapshot came from
	Index   uint64        `json:"index"`      // of the snapshot
	At      token.Instant `json:"at"`         // of the snapshot
	Tokens  uint64        `json:"tokens"`     // live tokens of the snapshot
	// those of them that are not alive in the present state, or whose entity was deleted
	Returned uint64 `json:"returned"`
	// live tokens of the present state that are missing in the snapshot
	Lost       uint64 `json:"lost"`
	StoreEpoch uint64 `json:"store_epoch"`
	// of the restored part of the state, see Frozen.Portable
	Hash string `json:"hash"`
	// log index from which on all nodes have the restored state
	Applied uint64 `json:"applied"`
	// Keys describes what decrypts the snapshot, and Unreadable reports that the cluster has none of
	// that. Both are zero if the leader runs a release that does not report them.
	Keys       SnapshotKeys `json:"keys,omitzero"`
	Unreadable bool         `json:"unreadable,omitempty"`
	// AwaitsKeys reports that the snapshot is encrypted, and is not restored until the node has its unseal keys.
	// Only Cluster, Index, At, Keys and Unreadable accompany it.
	AwaitsKeys bool `json:"awaits_keys,omitempty"`
	// Aged is how much earlier than by real time the deadlines of the snapshot end, because the time of
	// this cluster, or that at the end of an archive, has run ahead since and cannot go back.
	Aged time.Duration `json:"aged,omitempty"`
	// KeepsEnded reports that the restore of a snapshot leaves ended what has ended since; see core.RestoreEnded.
	KeepsEnded bool `json:"keeps_ended,omitempty"`
	// DiscardedAfter is that of the core.Fork. The restore cannot know whether younger credentials have ended.
	DiscardedAfter token.Instant `json:"discarded_after,omitempty"`
	// NoRootToken reports that no live token of the result has the policy root.
	NoRootToken bool `json:"no_root_token,omitempty"`
	// Copy is core.LastRestore.Copy of the result.
	Copy bool `json:"copy,omitempty"`
	// Effects is nil if the leader runs a release that does not report them.
	Effects *RestoreEffects `json:"effects,omitempty"`
	// Later is nil unless the restore is one to a moment; see Rewind.
	Later *LaterChanges `json:"later,omitempty"`
}

// SnapshotKeys says what decrypts the secrets of a state. The JSON names are on the wire.
type SnapshotKeys struct {
	// SealKey encrypts the newest data key. It is zero if the state has no data key.
	SealKey keyring.SealID `json:"seal_key"`
	// Seal is the type of the seal that opens the seal key, and UnsealThreshold the number of unseal
	// keys that do. Each is zero if a snapshot does not carry the key in that form.
	Seal            string `json:"seal"`
	UnsealThreshold int    `json:"unseal_threshold"`
}

// NeedsSealKey reports whether nothing but the seal key itself decrypts the snapshot.
func (k SnapshotKeys) NeedsSealKey() bool {
	return !k.SealKey.IsZero() && k.Seal == "" && k.UnsealThreshold == 0
}

// RestoreEffects lists how a restore changes the access that the cluster grants. The JSON names are
// part of the wire format between nodes.
type RestoreEffects struct {
	// Returned lists the tokens that work again. Those whose parent is alive in both states, or
	// that have none, come first: revoking them revokes the others.
	Returned []RestoredToken `json:"returned"`
	// Extended lists the tokens that are alive in both states, and regain uses or lifetime.
	Extended      []RestoredToken      `json:"extended"`
	ExtendedCount uint64               `json:"extended_count"`
	Changes       []core.RestoreChange `json:"changes"`
	// Needs has the fields with which a request accepts the risks of a restore to a moment. Only a dry run sets it.
	Needs []string `json:"needs,omitempty"`
	// CutCalls names the calls of plugins that had not finished when their mounts were drained.
	CutCalls []string `json:"cut_calls,omitempty"`
}

// RestoredToken is a token as it is after a restore.
type RestoredToken struct {
	Accessor token.Accessor `json:"accessor"`
	Parent   token.Accessor `json:"parent"`
	Deadline token.Instant  `json:"deadline"` // its own; 0: never
	UsesLeft uint32         `json:"uses_left"`
	Locked   bool           `json:"locked"`
	// The other fields are empty if the token's texts exceed maxRestoredTokenBytes.
	DisplayName string            `json:"display_name"`
	Path        string            `json:"path"`
	Policies    []string          `json:"policies"`
	Meta        map[string]string `json:"meta"`
}

const maxRestoredTokenBytes = 1024

// DescribeRestore completes the report of Merge by comparing m,
// its result, with the present state. It lists at most limit tokens of each sort. It visits all
// tokens and storage entries, and therefore reads a Frozen.
func DescribeRestore(m *core.Machine, report *RestoreReport, present *core.Frozen, now token.Instant, limit int) {
	now = m.Meta.Now(now)
	c := core.RestoreComparison{
		Restored: m.Freeze(), Present: present, Now: now, SnapshotAt: report.At, Changes: report.Effects.Changes,
		Layouts: m.Mounts.Layouts,
	}
	revived := c.Restored.Identities().Revived(present.Identities())
	describeTokens(&m.Tokens, report, present.Forest().LiveView(now), revived, now, limit)
	c.CompareAreas()
	m.CompareKeys(&c)
	if report.KeepsEnded { // the state then lacks only revocations that wider ones cover, or whose holders are gone
		c.Changes = slices.DeleteFunc(c.Changes, func(change core.RestoreChange) bool {
			isOfBatchTokens := change.Kind == core.ChangeOfBatchFilter || change.Kind == core.ChangeOfBatchPath
			return isOfBatchTokens && change.Effect == core.RestoreReturns
		})
	}
	showReport(report, c.Changes, m.Namespaces.Table.WithFormer(present.Namespaces()).Show)
	slices.SortFunc(c.Changes, func(a, b core.RestoreChange) int {
		return cmp.Or(strings.Compare(a.Kind, b.Kind), cmp.Compare(a.Effect, b.Effect))
	})
	report.Effects.Changes = c.Changes
}

// showReport replaces the keys in a report and in its changes.
func showReport(r *RestoreReport, changes []core.RestoreChange, show func(string) string) {
	for _, list := range [][]RestoredToken{r.Effects.Returned, r.Effects.Extended} {
		for i := range list {
			list[i].Path = show(list[i].Path)
		}
	}
	if r.Later != nil {
		changes = slices.Concat(changes, r.Later.Rules)
		for i := range r.Later.Listed {
			r.Later.Listed[i].Target = show(r.Later.Listed[i].Target)
		}
	}
	for _, c := range changes {
		for i, name := range c.Names {
			c.Names[i] = show(name)
		}
	}
}

// describeTokens counts and lists the tokens that differ from the present ones. A token that works
// again because one of its entities is revived counts as returned.
func describeTokens(
	ts *core.Tokens, report *RestoreReport, present *forest.LiveView, revived map[string]bool, now token.Instant, limit int,
) {
	effects := report.Effects
	var stays []bool // by the Ref in ts: the token is alive in both states
	for there := range present.Tokens {
		ref := ts.Forest.Find(present.Hash(there))
		if ref == 0 || !ts.Forest.Alive(ref, now) {
			report.Lost++
			continue
		}
		if len(revived) > 0 && core.HasEntityIn(ts.Forest.Token(ref).Login(), revived) {
			continue
		}
		stays = append(stays, make([]bool, max(0, int(ref)+1-len(stays)))...)
		stays[ref] = true
		if regains(ts.Forest.Token(ref), present, there) {
			if effects.ExtendedCount++; len(effects.Extended) < limit {
				effects.Extended = append(effects.Extended, describeToken(ts, ref, now))
			}
		}
	}
	returns := func(ref forest.Ref) bool { return ref != 0 && (int(ref) >= len(stays) || !stays[ref]) }
	var topmost, descendants []forest.Ref
	report.NoRootToken = true
	ts.Forest.WalkAlive(now, func(ref forest.Ref) bool {
		report.NoRootToken = report.NoRootToken && !ts.Forest.Token(ref).HasPolicy(policy.Root)
		if report.Tokens++; returns(ref) {
			report.Returned++
			list := &topmost
			if returns(ts.Forest.Parent(ref)) {
				list = &descendants
			}
			if len(*list) < limit {
				*list = append(*list, ref)
			}
		}
		return true
	})
	listed := append(topmost, descendants...)
	for _, ref := range listed[:min(limit, len(listed))] {
		effects.Returned = append(effects.Returned, describeToken(ts, ref, now))
	}
}

// regains reports whether a restored token has more uses or a later deadline than it has now.
func regains(restored forest.Token, present *forest.LiveView, there forest.Ref) bool {
	if end := present.Deadline(there); end != 0 && (restored.Deadline() == 0 || restored.Deadline() > end) {
		return true
	}
	return restored.UseLimited() && restored.UsesLeft() > present.Record(there).UsesLeft
}

func describeToken(ts *core.Tokens, ref forest.Ref, now token.Instant) RestoredToken {
	rec := ts.Forest.Record(ref)
	t := RestoredToken{
		Accessor: rec.Accessor, Deadline: rec.Deadline, UsesLeft: rec.UsesLeft, Locked: len(ts.LocksOf(ref, now)) > 0,
	}
	if parent := ts.Forest.Parent(ref); parent != 0 {
		t.Parent = ts.Forest.Record(parent).Accessor
	}
	if rec.Size() <= maxRestoredTokenBytes {
		t.DisplayName, t.Path, t.Policies, t.Meta = rec.DisplayName, rec.Path, rec.Policies, rec.Meta
	}
	return t
}
