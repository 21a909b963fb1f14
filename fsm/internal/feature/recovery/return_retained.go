package recovery

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/ratequota"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// RetainedReturn is the plan that brings back what is retained of one request. It shares only immutable data
// with its machine. Apply is valid only until that machine changes.
type RetainedReturn struct {
	At       token.Instant // of the request
	HomePath string        // the path that the namespace of the mounts has afterwards

	all    []*retainedMount // as they are stored
	home   *retainedMount   // the token store of the returning namespace, or nil
	mounts []*retainedMount
	// lostQuotas are those whose name is taken, or for which the cluster has no room.
	lostQuotas []restore.Thing
}

// PlanRetained plans the return of a request's retained mounts, or refuses it. It only reads m. Unless to is
// "", it is the new path of the mount within its namespace, or the new name of the deleted namespace.
func PlanRetained(m *core.Machine, request, to string, now token.Instant) (*RetainedReturn, core.Result) {
	all := RetainedOf(m).ofRequest(request, now)
	if len(all) == 0 {
		return nil, core.Refuse(core.NotFound, refusal.NothingRetained)
	}
	p := &RetainedReturn{At: all[0].At, all: all}
	for _, r := range all {
		if own := *r; r.Namespace == nil {
			p.mounts = append(p.mounts, &own)
		} else if m.Namespaces.Table.Get(r.home()) == nil { // a restore or an interrupted undo may have brought it back
			p.home = &own
		}
	}
	place := p.placeMounts
	if p.home != nil {
		place = p.placeNamespace
	}
	if r := place(m, to); r.Code != 0 {
		return nil, r
	}
	if slices.ContainsFunc(p.mounts, func(r *retainedMount) bool { return isEnding(m, r.Mount.UUID) }) {
		return nil, core.Refuse(core.Unavailable, refusal.MountStillEnding)
	}
	if ordered.Len(m.Mounts.Enabled)+ordered.Len(m.Mounts.Disabled)+len(p.mounts) > core.MaxMounts+m.Namespaces.Table.Len() {
		return nil, core.Refuse(core.Invalid, refusal.TooManyMounts, core.MaxMounts)
	}
	p.placeQuotas(m)
	return p, core.Result{}
}

func (p *RetainedReturn) placeNamespace(m *core.Machine, to string) core.Result {
	table, n := m.Namespaces.Table, *p.home.Namespace
	name := cmp.Or(to, n.Name())
	switch {
	case !namespace.ValidName(name):
		return core.Refuse(core.Invalid, refusal.InvalidNamespaceName, namespace.MaxName, strings.Join(namespace.Reserved, ", "))
	case !table.IsWhole(n.Parent):
		return core.Refuse(core.Conflict, refusal.RetainedHomeMissing, strings.TrimSuffix(n.Path, n.Name()+"/"))
	case table.Used(n.ID):
		return core.Refuse(core.Unavailable, refusal.NamespaceStillEnding, n.Path)
	}
	parent := table.Get(n.Parent)
	n.Path = parent.Path + name + "/"
	r := m.CheckNamespacePlace(parent, name)
	if table.Child(n.Parent, name) != nil || isTaken(r) {
		return core.Refuse(core.Conflict, refusal.RetainedPathTaken, n.Path)
	}
	p.home.Namespace, p.HomePath = &n, n.Path
	return r
}

// placeMounts plans the return into a namespace that exists.
func (p *RetainedReturn) placeMounts(m *core.Machine, to string) core.Result {
	if to != "" && len(p.mounts) != 1 {
		return core.Refuse(core.Invalid, refusal.RetainedHomeIsBack)
	}
	for _, r := range p.mounts {
		home := r.home()
		if !m.Namespaces.Table.IsWhole(home) {
			return core.Refuse(core.Conflict, refusal.RetainedHomeMissing, r.HomePath)
		}
		p.HomePath, _ = m.Namespaces.Table.PathOf(home)
		if to != "" {
			r.Mount.Path = home.Key(to + "/")
		}
		if r.home() != home || r.Mount.Auth() {
			return core.Refuse(core.Invalid, refusal.InvalidMountPath, to)
		}
		if isEnding(m, r.Mount.UUID) {
			return core.Refuse(core.Unavailable, refusal.MountStillEnding)
		}
		switch refused := new(core.EnableMount{Mount: r.Mount}).Check(m); {
		case isTaken(refused):
			return core.Refuse(core.Conflict, refusal.RetainedPathTaken, p.show(&r.Mount))
		case refused.Code != 0:
			return refused
		}
	}
	return core.Result{}
}

// isTaken reports whether r refuses a path because a mount or a namespace has it.
func isTaken(r core.Result) bool {
	return r.Refusal != nil && (r.Refusal.Reason == refusal.MountPathInUse || r.Refusal.Reason == refusal.PathOfNamespace)
}

// placeQuotas moves the quotas to the paths of their mounts, and drops those that cannot return. A key must
// not stay away because of a quota, since it would then expire.
func (p *RetainedReturn) placeQuotas(m *core.Machine) {
	room := map[*namedKind]int{
		rateQuotas:  quota.MaxQuotas - len(ratequota.Of(m).All()),
		leaseQuotas: quota.MaxQuotas - len(leases.QuotasOf(m).All()),
	}
	lost := verdict{restore.AwayRefused, "Its name is taken, or there are too many quotas. Write it again."}
	for _, r := range p.mounts {
		fits := func(kind *namedKind, name string) bool {
			if kind.exists(m, name) || room[kind] <= 0 || r.Mount.Path == quota.Applications {
				p.lostQuotas = append(p.lostQuotas, lost.on(kind.name, name))
				return false
			}
			room[kind]--
			return true
		}
		rates, counts := r.RateQuotas, r.LeaseQuotas
		r.RateQuotas, r.LeaseQuotas = nil, nil
		for _, q := range rates {
			if q.Scope.Mount = r.Mount.Path; fits(rateQuotas, q.Name) {
				r.RateQuotas = append(r.RateQuotas, q)
			}
		}
		for _, q := range counts {
			if q.Scope.Mount = r.Mount.Path; fits(leaseQuotas, q.Name) {
				r.LeaseQuotas = append(r.LeaseQuotas, q)
			}
		}
	}
}

func (p *RetainedReturn) show(mt *mount.Mount) string { return p.HomePath + namespace.NameOf(mt.Path) }

// Things returns what returns and what stays away, with the paths that the root namespace knows.
func (p *RetainedReturn) Things() (things []restore.Thing) {
	if p.home != nil {
		rest := verdict{restore.AwayEnded, "Its tokens, leases, login methods, policies, identities and other mounts " +
			"were not retained. Set them up again."}
		things = append(things, returns.on(restore.NamespaceKind, p.HomePath), rest.on("other_content", p.HomePath))
	}
	for _, r := range p.mounts {
		things = append(things, returns.on("mount", p.show(&r.Mount)))
	}
	return append(things, p.lostQuotas...)
}

// Permit calls permit for the namespace or the mounts that return, as restore.Thing names them, and returns
// its first error.
func (p *RetainedReturn) Permit(permit func(kind, name, id string) error) error {
	if p.home != nil {
		return permit(restore.NamespaceKind, p.HomePath, "")
	}
	for _, r := range p.mounts {
		if err := permit("mount", r.Mount.Path, ""); err != nil {
			return err
		}
	}
	return nil
}

// Apply carries out the plan.
func (p *RetainedReturn) Apply(m *core.Machine, x *core.ApplyContext) {
	for _, r := range p.all {
		RetainedOf(m).remove(r.Mount.UUID)
	}
	if h := p.home; h != nil {
		// The plan has made the checks of these commands.
		new(ReturnNamespace{Namespace: *h.Namespace, TokenStore: h.Mount}).Apply(m, x)
		m.Mounts.SetStorage(h.Mount.UUID, h.entries)
		if h.Default != nil {
			m.StorePolicy(*h.Default)
		}
		new(OpenNamespace{ID: h.Namespace.ID}).Apply(m, x)
	}
	for _, r := range p.mounts {
		stagesOf(m).remove(r.Mount.UUID)
		r.secrets.Config = r.Settings
		installContent(m, x, r.Mount.UUID, r.entries, r.secrets)
		ratequota.AddOfMount(m, r.RateQuotas)
		leases.AddQuotasOfMount(m, r.LeaseQuotas)
		new(core.EnableMount{Mount: r.Mount}).Add(m)
	}
}
