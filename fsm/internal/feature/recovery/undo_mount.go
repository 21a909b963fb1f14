package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/entity"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/ratequota"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/storage"
)

// mountLoss is a disabled mount.
type mountLoss struct {
	content  MountContent
	ended    map[string]bool // of the later commands, as EndedNames spells them
	accounts laterAccounts
	layout   storage.Layout

	replaced      bool // another mount has had its path while it was away
	missed        missedEntries
	missedSecrets map[string]verdict // by selection
	unrepeated    []restore.Thing    // the other misses
}

func newMountLoss(u *undoNotes) loss {
	if u.disabled.Path == "" {
		return nil
	}
	l := &mountLoss{content: contentOf(u.History, u.disabled), ended: map[string]bool{}, accounts: laterAccounts{}}
	l.layout = core.LayoutOf(u.History.Mounts.Layouts, &u.disabled)
	l.missed, l.missedSecrets = missedEntries{}, map[string]verdict{}
	l.content.members = u.History.Identities().MembershipsAt(u.disabled.Accessor)
	return l
}

func (*mountLoss) settle(*undoNotes) {}

func (l *mountLoss) follow(u *undoNotes, c core.Command) {
	mt := &l.content.Mount
	if c.Kind() == core.KindDisableMount && u.disabled.UUID == mt.UUID { // it was back, so this content is outdated
		l.ended[mountName(mt.Path)] = true
	}
	if _, taken := u.History.Mounts.Get(mt.Path); taken && !isEnabled(u.History, mt.UUID) {
		l.replaced = true
	}
	if miss, ok := u.missIn(mt, c); ok {
		l.followMiss(u, &miss)
	}
	if l.accounts.follow(u, mt, c); u.Step.Undone {
		return
	}
	switch c := c.(type) {
	case *core.DisableMount:
		// As in a restore, disabling the replacement of a KV mount takes no access away from the former secrets.
		if c.Path == mt.Path && (u.disabled.UUID == "" || mt.Type != core.SecretsMountType) {
			l.ended[mountName(mt.Path)] = true
		}
	case *entity.DeleteGroupAlias, *ratequota.DeleteRateQuota, *leases.DeleteLeaseQuota:
		l.ended[EndedNames(u.History, c)[0]] = true
	}
}

func (l *mountLoss) followMiss(u *undoNotes, miss *RecordMiss) {
	mt := &l.content.Mount
	if name, ok := miss.selection(mt); ok && mt.Type == core.SecretsMountType {
		l.missedSecrets[name] = u.endedByStep()
	} else if !l.missed.add(u, mt, miss) {
		v := verdict{restore.AwayUnknown, "It was refused while the mount was away, and an undo cannot repeat it. Send it again."}
		l.unrepeated = append(l.unrepeated, v.on("request", mt.Path+miss.Path))
	}
}

func (l *mountLoss) isReplacedLogin() bool { return l.replaced && l.content.Mount.Auth() }

// ReplacedLogins returns the paths of the login methods that the request of a rewind has ended, and whose path
// another method or namespace has had since. Accounts have other entities there, so the methods and their tokens
// would escape later restrictions.
func ReplacedLogins(rw *restore.Rewind) (paths []string) {
	u := restore.PartOf[undoNotes](rw)
	for _, l := range u.losses {
		switch l := l.(type) {
		case *mountLoss:
			if l.isReplacedLogin() {
				paths = append(paths, l.content.Mount.Path)
			}
		case *namespaceLoss:
			for _, lost := range l.replacedLogins(u) {
				paths = append(paths, lost.content.Mount.Path)
			}
		}
	}
	return paths
}

// recoveryCommand returns the command that previews the return of a mount. arguments name the mount.
func (u *undoNotes) recoveryCommand(arguments string) string {
	return "grove operator archive recover mount -dry-run -before=" + u.Config.Before + " " + arguments
}

func (l *mountLoss) plan(u *undoNotes) []restore.Thing {
	p := mountReturn{mountLoss: l, u: u, MountContent: l.content}
	mt := &p.Mount
	switch {
	case isEnabled(u.History, mt.UUID):
		p.verdict = alreadyBack
	case l.isReplacedLogin():
		p.verdict = verdict{restore.AwayTaken, "Another login method has had its path, and the restrictions made there " +
			"would not apply to this one. Keep the new method, or move it away and try: " + u.recoveryCommand(mt.Path)}
	case l.ended[mountName(mt.Path)]:
		p.verdict = verdict{restore.AwayEnded, "A later request has disabled this path too. Recover the mount instead."}
	case mount.CheckPath(mt.Path, "", u.History.Mounts.Enabled) != nil:
		p.verdict = verdict{restore.AwayTaken, "Another mount is at its path. Move that one away, and undo again."}
	default:
		if l.replaced {
			v := verdict{restore.Outside, "Another mount has had this path. Repeat the edits that have restricted access there."}
			p.lost = append(p.lost, v.on("replacement", mt.Path))
		}
		if reason := p.escapedMFA(u.History); reason != "" {
			p.verdict = verdict{restore.AwayRefused, "Its " + reason + "."}
		}
		p.judgeData()
		p.dropMissedSecrets()
		p.listEndedCertificates()
		p.dropQuotas(p.judgeQuota)
		p.GroupAliases = slices.DeleteFunc(slices.Clone(p.GroupAliases), p.judgeGroupAlias)
	}
	things := []restore.Thing{p.verdict.on("mount", mt.Path)}
	if p.verdict != returns {
		return things
	}
	if p.names = append(p.names, mountName(mt.Path), missName(mt.Path)); mt.Auth() {
		p.names = append(p.names, anyLoginRule)
	}
	return slices.Concat(withSteps(things, p.names, p.steps(u.History, u.caller())...), p.lost, l.unrepeated)
}

// mountReturn reduces the content of a mount to what returns. The mount stays away rather than return
// without one of its limits.
type mountReturn struct {
	*mountLoss
	MountContent
	u       *undoNotes
	verdict verdict
	names   []string
	lost    []restore.Thing // the parts that do not return
}

// judgeData takes the data from the Rewind, which has repeated the deletions in a replacement of the mount.
func (p *mountReturn) judgeData() {
	p.takeData(p.u.Past)
	for key, e := range p.content.Entries.All {
		o, v := p.layout.Find(key), deletedAgain
		if p.u.Past.Mounts.Storage(p.Mount.UUID).Find(key).Version != 0 {
			v = cmp.Or(p.judgeByName(o, key, e.Value), p.accounts.judge(o, e.Value), judgeCredential(p.u, o, key, e.Value))
		}
		if isIndex := o.Issued && o.IndexKey == nil; v != returns && !isIndex {
			name := key
			if o.Issued { // as in planIssued
				name = cmp.Or(o.IndexOf(key, e.Value), key)
			}
			p.lost = append(p.lost, v.on(entryKind(&p.Mount, key), entryName(&p.Mount, o, name)))
		}
		if v != returns && v != expired { // the engine removes those, and the stage of an earlier attempt stays valid
			p.Entries = p.Entries.Delete(key).Delete(o.IndexOf(key, e.Value))
		}
	}
	p.Secrets.Differences(p.content.Secrets, func(name string, _, _ bool) {
		p.lost = append(p.lost, destroyedAgain.on(kindVersion, p.Mount.Path+name))
	})
}

// judgeByName applies the misses. An Issued entry stays away with its role.
func (p *mountReturn) judgeByName(o storage.Object, key string, entry []byte) verdict {
	if !isSeparable(o) {
		return returns
	}
	v := p.missed.judge(o, key, entry)
	for _, role := range p.layout.Objects {
		if o.Issued && role.RolePath != "" {
			v = cmp.Or(v, p.judgeByName(role, role.Prefix+path.Dir(key[len(o.Prefix):]), nil))
		}
	}
	return v
}

func (p *mountReturn) dropMissedSecrets() {
	for _, selection := range slices.Sorted(maps.Keys(p.missedSecrets)) {
		p.Secrets.Names(kv.Selection(selection), func(name string) bool {
			p.lost = append(p.lost, p.missedSecrets[selection].on(kindSecret, p.Mount.Path+name))
			return true
		})
		p.Secrets = p.Secrets.RemoveAll(kv.Selection(selection))
	}
}

// listEndedCertificates leaves their rows in the content. Their holders still have them, so the repeated
// ending of the incident must find and revoke them.
func (p *mountReturn) listEndedCertificates() {
	view := leases.CertificatesOf(p.u.Past).Table.View
	roots := map[string]bool{}
	for root := range view.Roots(p.Mount.UUID) {
		roots[root.Serial()] = true
	}
	for _, row := range p.Certificates {
		if r := view.Find(row.ID()); r != nil && !r.IsIssuer() && !roots[r.Serial()] {
			if v := judgeOrigin(p.u, r.Trail()); v != returns {
				p.lost = append(p.lost, v.on("certificate", leases.SerialText(r.Serial())))
			}
		}
	}
}

func (p *mountReturn) judgeQuota(kind *namedKind, name string) (drop bool) {
	if p.ended[kind.endedName(name)] {
		p.lost = append(p.lost, deletedAgain.on(kind.name, name))
		return true
	}
	if kind.exists(p.u.History, name) {
		p.verdict = verdict{restore.AwayTaken, fmt.Sprintf("Another quota has the name of its quota %q. "+
			"Recover the mount to get it without that quota.", name)}
	}
	p.names = append(p.names, kind.endedName(name))
	return false
}

func (p *mountReturn) judgeGroupAlias(a identity.GroupAliasChange) (drop bool) {
	g := p.u.History.Identities().Group(a.Group)
	if g == nil || p.ended[groupAliasName(a.ID)] {
		p.lost = append(p.lost, deletedAgain.on("group_alias", a.Name))
		return true
	}
	if !p.u.History.Identities().CanReturn(&a) {
		p.verdict = verdict{restore.AwayTaken, fmt.Sprintf("Its group %q is linked to another login method by now, "+
			"so logins would escape the deny rules and the MFA of that group. Unlink the group, and undo again.", g.Name)}
	}
	p.names = append(p.names, groupAliasName(a.ID))
	return false
}
