package recovery

import (
	"bytes"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/ratequota"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// maxInspectedKeys bounds the entries that one rule reads. A mount with more counts as protected.
const maxInspectedKeys = 1000

// isProtected reports whether a mount has an entry that a rule protects.
func isProtected(m *core.Machine, rules []core.RetentionRule, mt *mount.Mount) bool {
	return slices.ContainsFunc(rules, func(rule core.RetentionRule) (found bool) {
		if !rule.Protected || rule.Type != mt.Type {
			return false
		}
		inspected := 0
		unprotected := []byte(`"` + rule.UnprotectedBy + `":true`) // decoding each entry would take too long
		m.Mounts.Storage(mt.UUID).Walk(rule.Prefix, func(_ string, e storage.Entry) bool {
			inspected++
			found = rule.UnprotectedBy == "" || inspected > maxInspectedKeys || !bytes.Contains(e.Value, unprotected)
			return !found
		})
		return found
	})
}

// retainMount implements Hooks.RetainMount.
func retainMount(m *core.Machine, x *core.ApplyContext, ask *core.Retention, mt mount.Mount) bool {
	if !isProtected(m, ask.Rules, &mt) {
		return false
	}
	retain(m, ask.Rules, newRetainedRow(m, x, ask.Request, namespace.Of(mt.Path)), []mount.Mount{mt})
	return true
}

// retainNamespace implements Hooks.RetainNamespace. It retains a namespace that has a protected mount, or
// into which something retained would return. Its KV mounts are retained too, so that an undo does not
// return a namespace without its secrets.
func retainNamespace(m *core.Machine, x *core.ApplyContext, ask *core.Retention, n namespace.Namespace) bool {
	rs := RetainedOf(m)
	needed := rs.Frozen().any(func(r *retainedMount) bool { return r.container() == n.ID })
	var mounts []mount.Mount
	for _, mt := range namespace.Entries(m.Mounts.Enabled, n.ID) {
		protected := isProtected(m, ask.Rules, &mt)
		if protected || mt.Type == core.SecretsMountType {
			mounts = append(mounts, mt)
		}
		needed = needed || protected
	}
	if !needed {
		return false
	}
	row := newRetainedRow(m, x, ask.Request, n.ID)
	retain(m, ask.Rules, row, mounts)

	row.Mount, _ = m.Mounts.Get(n.ID.Key(core.TokenMount))
	n.ReserveStart = namespace.Reserves{}
	row.Namespace = &n
	if p, exists := m.Rules.Policy(n.ID.Key(policy.Default)); exists {
		row.Default = &p
	}
	rs.put(&retainedMount{retainedRow: row, entries: m.Mounts.Storage(row.Mount.UUID)})
	return true
}

// newRetainedRow returns the fields that all mounts of a request share.
func newRetainedRow(m *core.Machine, x *core.ApplyContext, request string, home namespace.ID) retainedRow {
	row := retainedRow{Request: strings.Clone(request), At: x.At}
	row.HomePath, _ = m.Namespaces.Table.PathOf(home)
	if x.Caller != 0 {
		caller := m.Tokens.Forest.Record(x.Caller)
		row.Caller = token.Accessor(strings.Clone(string(caller.Accessor)))
		row.CallerName = strings.Clone(caller.DisplayName)
	}
	return row
}

// retain adds enabled mounts with their content and quotas.
func retain(m *core.Machine, rules []core.RetentionRule, row retainedRow, mounts []mount.Mount) {
	byPath := map[string]*retainedMount{}
	for _, mt := range mounts {
		r := &retainedMount{retainedRow: row, entries: m.Mounts.Storage(mt.UUID), secrets: kvstore.Of(m).Table(mt.UUID)}
		r.Mount = mt
		r.Settings = r.secrets.Config
		for _, rule := range rules {
			if rule.Type == mt.Type && !rule.Protected { // one-time passwords end with their leases
				r.entries = r.entries.DeletePrefix(rule.Prefix)
			}
		}
		byPath[mt.Path] = r
	}
	ownerOf := func(s quota.Selector) *retainedMount {
		if s.Mount == quota.Applications { // see core.MovingQuotas
			return nil
		}
		return byPath[s.Mount]
	}
	for _, q := range ratequota.Of(m).All() {
		if r := ownerOf(q.Scope); r != nil {
			r.RateQuotas = append(r.RateQuotas, q)
		}
	}
	for _, q := range leases.QuotasOf(m).All() {
		if r := ownerOf(q.Scope); r != nil {
			r.LeaseQuotas = append(r.LeaseQuotas, q.Quota)
		}
	}
	for _, mt := range mounts {
		RetainedOf(m).put(byPath[mt.Path])
	}
}

// EraseRetained erases what is retained of a request. With a deleted namespace, it also erases what earlier
// requests have left in and below that namespace, because none of it could return any more.
type EraseRetained struct {
	Caller  core.Caller `cbor:"1,keyasint"`
	Request string      `cbor:"2,keyasint"`
}

func (*EraseRetained) Kind() core.Kind                      { return KindEraseRetained }
func (*EraseRetained) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (c *EraseRetained) Sender() core.Caller                { return c.Caller }
func (*EraseRetained) Traits() core.Traits                  { return core.Traits{RelievesBudget: true} }
func (*EraseRetained) Needs() core.Requirement              { return core.RetentionRequirement }

func (c *EraseRetained) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	rs := RetainedOf(m)
	queue := rs.ofRequest(c.Request, x.At)
	if len(queue) == 0 {
		return core.Refuse(core.NotFound, refusal.NothingRetained)
	}
	for len(queue) > 0 {
		gone := map[namespace.ID]bool{}
		for _, r := range queue {
			rs.erase(m, r)
			if r.Namespace != nil && m.Namespaces.Table.Get(r.home()) == nil {
				gone[r.home()] = true
			}
		}
		if len(gone) == 0 {
			break
		}
		queue = slices.DeleteFunc(ordered.Values(rs.byAge), func(r *retainedMount) bool { return !gone[r.container()] })
	}
	return core.Result{}
}
