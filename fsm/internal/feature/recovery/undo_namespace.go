package recovery

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/loginmfa"
	"github.com/tokengrove/grove/fsm/internal/feature/ticket"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/storage"
)

// namespaceLoss is a deleted namespace. No request reaches its content meanwhile, so that returns as a whole.
// Only the credentials that have expired, or that an incident has ended, stay away; see also ReplacedLogins.
type namespaceLoss struct {
	first    ReturnNamespace
	stored   storage.Store // of the token store, such as the password policies
	rules    []namedLoss
	mounts   []*mountLoss
	groups   []*identity.Group // parents first
	entities []lostEntity

	wasWhole bool // an undo has returned it, so this content is outdated
}

func newNamespaceLoss(u *undoNotes, id namespace.ID) loss {
	m := u.History
	n := m.Namespaces.Table.Get(id)
	if n == nil {
		return nil
	}
	mfaRules := loginmfa.Of(m).Table
	l := &namespaceLoss{first: ReturnNamespace{Namespace: *n, Methods: mfaRules.MethodsIn(id)}}
	mfaRules.EnforcementsIn(id, func(name string, e mfa.Enforcement) bool {
		e.Name = id.Key(name)
		l.first.Enforcements = append(l.first.Enforcements, e)
		return true
	})
	policyKeys, roleKeys := m.Rules.KeysIn(id)
	l.addRules(m, policies, policyKeys)
	l.addRules(m, tokenRoles, roleKeys)
	l.addRules(m, offers, id.Keys(ticket.OffersOf(m).Names(id)))
	for path, mt := range namespace.Entries(m.Mounts.Enabled, id) {
		if path == core.TokenMount {
			l.first.TokenStore, l.stored = mt, m.Mounts.Storage(mt.UUID)
			continue
		}
		content := contentOf(m, mt)
		content.GroupAliases = nil // they return with their groups
		l.mounts = append(l.mounts, &mountLoss{content: content, layout: core.LayoutOf(m.Mounts.Layouts, &mt)})
	}
	l.addIdentities(m, id)
	return l
}

func (l *namespaceLoss) addRules(m *core.Machine, kind *namedKind, keys []string) {
	for _, key := range keys {
		l.rules = append(l.rules, namedLoss{kind: kind, name: key, before: kind.creation(m, key)})
	}
}

func (l *namespaceLoss) addIdentities(m *core.Machine, home namespace.ID) {
	s, ancestors := m.Identities(), map[identity.ID]int{}
	entities, groups := s.AllInNamespace(home)
	for _, id := range groups {
		l.groups, ancestors[id] = append(l.groups, s.Group(id)), len(s.WithAncestors([]identity.ID{id}))
	}
	slices.SortStableFunc(l.groups, func(a, b *identity.Group) int { return cmp.Compare(ancestors[a.ID], ancestors[b.ID]) })
	for _, id := range entities {
		e, _ := s.Entity(id)
		l.entities = append(l.entities, lostEntity{Entity: e, secrets: loginmfa.Of(m).Table.SecretsOf(id.String())})
	}
}

func (*namespaceLoss) settle(*undoNotes) {}

func (l *namespaceLoss) follow(u *undoNotes, _ core.Command) {
	l.wasWhole = l.wasWhole || u.History.Namespaces.Table.IsWhole(l.first.Namespace.ID)
}

// replacedLogins returns all login methods if another namespace has had the path.
func (l *namespaceLoss) replacedLogins(u *undoNotes) []*mountLoss {
	if !u.IsReplaced(l.first.Namespace.ID) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(l.mounts), func(lost *mountLoss) bool { return !lost.content.Mount.Auth() })
}

// listReplacedLogins makes the undo incomplete until a recovery has returned those methods.
func (l *namespaceLoss) listReplacedLogins(u *undoNotes) (things []restore.Thing) {
	for _, lost := range l.replacedLogins(u) {
		if mt := &lost.content.Mount; !isEnabled(u.History, mt.UUID) {
			detail := "Another namespace has had the path of its namespace, and the restrictions made there would not " +
				"apply to this login method. Enable a new one, or try: " +
				u.recoveryCommand("-namespace="+l.first.Namespace.Path+" "+namespace.NameOf(mt.Path))
			things = append(things, verdict{restore.AwayRefused, detail}.on("mount", mt.Path))
		}
	}
	return things
}

func (l *namespaceLoss) verdict(u *undoNotes) verdict {
	n, table := &l.first.Namespace, u.History.Namespaces.Table
	switch {
	case table.IsWhole(n.ID):
		return alreadyBack
	case l.wasWhole:
		return verdict{restore.AwayEnded, "It has returned, and was deleted again. Undo that request instead."}
	case l.first.Namespace.Returning:
		return verdict{restore.AwayEnded, "An undo had returned only a part of it. Undo its first deletion again."}
	case table.Get(n.ID) != nil:
		return returns
	case !table.IsWhole(n.Parent):
		return verdict{restore.AwayTaken, "Its parent was deleted since. Undo that request, and then this one again."}
	case table.Child(n.Parent, n.Name()) != nil:
		return verdict{restore.AwayTaken, "Another namespace has its path. Delete that one, and undo again."}
	}
	return returns
}

func (l *namespaceLoss) plan(u *undoNotes) []restore.Thing {
	n, v := &l.first.Namespace, l.verdict(u)
	things := []restore.Thing{v.on(restore.NamespaceKind, n.Path)}
	if v == returns || v == alreadyBack {
		things = append(things, l.listReplacedLogins(u)...)
	}
	if v != returns {
		return things
	}
	// The content of a deleted namespace may still be stored, but will be gone before its first step applies.
	p := namespaceReturn{u: u, continues: u.History.Namespaces.Table.Get(n.ID) != nil}
	p.add(false, &l.first)
	// The first step enables the token store, so these writes are stale until the next round has planned them.
	for key, e := range l.stored.All {
		store, put := &l.first.TokenStore, core.Write{Kind: core.WritePut, Key: key, Value: e.Value}
		p.add(u.History.Mounts.Storage(store.UUID).Find(key).Version == 0,
			&core.Transact{Caller: u.caller(), Mount: store.Path, UUID: store.UUID, Writes: []core.Write{put}})
	}
	for _, rule := range l.rules {
		if !hasExpired(u.History, rule.before) {
			p.add(!rule.kind.exists(u.History, rule.name), rule.before)
		}
	}
	replaced := u.IsReplaced(n.ID)
	for _, lost := range l.mounts {
		if !replaced || !lost.content.Mount.Auth() {
			things = append(things, p.addMount(lost)...)
		}
	}
	for _, g := range l.groups {
		group := identity.DeletedGroup{Group: *g}
		if replaced { // as after the disabling of its login method, because no login could end a membership
			group.Group.Alias = nil
		}
		p.add(u.History.Identities().Group(g.ID) == nil, &entity.ReturnGroup{Deleted: group})
	}
	p.addEntities(l.entities)
	if replaced {
		v := verdict{restore.Outside, "Another namespace has had this path. Repeat the edits that have restricted access there."}
		things = append(things, v.on("replacement", n.Path))
	}
	return withSteps(things, []string{NamespaceName(n.ID)}, append(p.steps, &OpenNamespace{ID: n.ID})...)
}

// namespaceReturn collects the steps for the parts of a namespace that are not back yet.
type namespaceReturn struct {
	u         *undoNotes
	continues bool // an earlier round or undo has brought back its row
	steps     []core.Command
}

func (p *namespaceReturn) needs(isMissing bool) bool { return isMissing || !p.continues }

func (p *namespaceReturn) add(isMissing bool, steps ...core.Command) {
	if p.needs(isMissing) {
		p.steps = append(p.steps, steps...)
	}
}

// addMount returns the parts of the mount that stay away.
func (p *namespaceReturn) addMount(l *mountLoss) []restore.Thing {
	mt := mountReturn{mountLoss: l, u: p.u, MountContent: l.content}
	mt.judgeData()
	mt.listEndedCertificates()
	if _, isBack := p.u.History.Mounts.Get(mt.Mount.Path); p.needs(!isBack) {
		p.steps = append(p.steps, mt.steps(p.u.History, p.u.caller())...)
	}
	return mt.lost
}

func (p *namespaceReturn) addEntities(all []lostEntity) {
	for chunk := range slices.Chunk(all, identity.MaxBatch) {
		var parts batches[entity.ReturnEntities]
		for _, e := range chunk {
			if _, isBack := p.u.History.Identities().Entity(e.ID); p.needs(!isBack) {
				row := e.Row()
				step := parts.withRoom(RecoveredSize(len(row.Encoded), 1+len(e.secrets)))
				step.Entities, step.Secrets = append(step.Entities, row), append(step.Secrets, e.secrets...)
			}
		}
		for _, step := range parts.all {
			p.steps = append(p.steps, step)
		}
	}
}
