package request

import (
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/wire"
)

// destruction says what a command ends. It is zero for a command that is not destructive.
type destruction struct {
	subject      fsm.RequestSubject
	verb, target string
}

// destructionOf describes what the command c ends. endedBy has the list of the destructive commands.
func (u UndoRecorder) destructionOf(c fsm.Command) destruction {
	d := u.endedBy(c)
	if d.subject != 0 && !u.rq.InRoot() {
		// The path of the namespace comes first, because its users choose the rest of the text.
		d.verb = "in " + u.rq.Namespace.Path + ": " + d.verb
	}
	return d
}

func (u UndoRecorder) endedBy(c fsm.Command) destruction {
	rq := u.rq
	switch c := c.(type) {
	case *fsm.DeleteNamespace:
		return destruction{fsm.EndsMount, "delete", rq.Path}
	case *fsm.RevokeToken:
		if c.Target.Token == rq.Caller.Hash && c.Target.Accessor == "" {
			return destruction{fsm.EndsCaller, "revoke itself", ""}
		}
		return destruction{fsm.EndsTokens, "revoke", ""}
	case *fsm.RevokeOwn, *fsm.RevokeKey:
		return destruction{fsm.EndsTokens, "revoke", ""}
	case *fsm.RevokeOrphan:
		return destruction{fsm.EndsTokens, "revoke without children", ""}
	case *fsm.RevokeByFilter:
		return destruction{fsm.EndsTokens, "revoke by filter", c.Filter}
	case *fsm.Offboard:
		return destruction{fsm.EndsLeases, "offboard entity", c.Entity.String()}
	case *fsm.RevokePrefix:
		return destruction{fsm.EndsLeases, "revoke prefix", c.Prefix}
	case *fsm.RevokeForce:
		return destruction{fsm.EndsLeases, "revoke prefix by force", c.Prefix}
	case *fsm.DeletePolicy:
		return destruction{fsm.EndsRule, "delete policy", c.Name}
	case *fsm.DeleteRole:
		return destruction{fsm.EndsRule, "delete token role", c.Name}
	case *fsm.DeleteRateQuota, *fsm.DeleteLeaseQuota, *fsm.DeleteCustomer:
		return destruction{fsm.EndsRule, "delete", rq.Path}
	case *fsm.PutPolicy, *fsm.PutRole:
		return u.ruleDestruction(c)
	case *fsm.DisableMount:
		return destruction{fsm.EndsMount, "disable mount", c.Path}
	case *fsm.DeleteSecret:
		return destruction{fsm.EndsSecrets, "erase", c.Path.Mount + c.Path.Name}
	case *fsm.DeleteSecrets:
		return destruction{fsm.EndsSecrets, "erase", c.Path.Mount + c.Path.Name}
	case *fsm.ChangeSecretVersions:
		switch c.Action {
		case kv.Delete:
			return destruction{fsm.EndsSecrets, "delete versions of", c.Path.Mount + c.Path.Name}
		case kv.Destroy:
			return destruction{fsm.EndsSecrets, "destroy versions of", c.Path.Mount + c.Path.Name}
		}
	case *fsm.Transact:
		return u.engineDestruction(c)
	case *fsm.Prepare:
		return u.engineDestruction(&c.Step)
	case *fsm.ChangeCertificates:
		return u.engineDestruction(&c.Step)
	case *fsm.MoveMount:
		return destruction{fsm.EndsOther, "move mount", c.From}
	case *fsm.DeleteEntities, *fsm.PruneEntities, *fsm.DeleteGroup:
		if rq.Node.SupportsVersion(fsm.IdentityUndoVersion) {
			return destruction{fsm.EndsObject, "delete", rq.Path + u.deletedName(c)}
		}
		return destruction{fsm.EndsOther, "delete", rq.Path}
	case *fsm.DeleteEntityAlias, *fsm.DeleteGroupAlias, *fsm.DeletePlan, *fsm.DeleteMFAMethod, *fsm.DeleteMFAEnforcement,
		*fsm.DeleteNotice, *fsm.DeleteOffer:
		return destruction{fsm.EndsOther, "delete", rq.Path}
	case *fsm.PutSetting:
		if rq.Op == acl.Delete {
			return destruction{fsm.EndsOther, "delete", rq.Path}
		}
	}
	return destruction{}
}

// deletedName returns " (name)" for a group or a single entity that c deletes by its ID, and
// otherwise "". The list of destructive requests can then find the request by that name.
func (u UndoRecorder) deletedName(c fsm.Command) (suffix string) {
	rq := u.rq
	rq.Scope().View(func(v fsm.ScopeView) {
		switch c := c.(type) {
		case *fsm.DeleteGroup:
			if g := v.Identities().Group(c.ID); g != nil && c.Name == "" {
				suffix = " (" + g.Name + ")"
			}
		case *fsm.DeleteEntities:
			if len(c.IDs) != 1 || c.Name != "" {
				return
			} else if e, stored := v.Identities().Entity(c.IDs[0]); stored {
				suffix = " (" + e.Name + ")"
			}
		}
	})
	return suffix
}

// ruleDestruction describes the write of a policy or a role. The write is destructive only if it
// changes an existing one, because configuration tools write all of their policies and roles on
// each run.
func (u UndoRecorder) ruleDestruction(c fsm.Command) (d destruction) {
	rq := u.rq
	rq.Scope().View(func(v fsm.ScopeView) {
		switch c := c.(type) {
		case *fsm.PutPolicy:
			old, ok := v.Rules().LivePolicy(c.Policy.Name, rq.State.Now)
			if ok && (old.Text != c.Policy.Text || old.Expiration != c.PolicyAt(rq.State.Now).Expiration) {
				d = destruction{fsm.EndsRuleVersion, "overwrite policy", c.Policy.Name}
			}
		case *fsm.PutRole:
			if old, ok := v.Rules().Role(c.Role.Name); ok && !reflect.DeepEqual(old, c.Role) {
				d = destruction{fsm.EndsRuleVersion, "overwrite token role", c.Role.Name}
			}
		}
	})
	return d
}

// engineDestruction describes a transaction of an engine. A deletion is destructive only if the
// request asks for it, because engines also delete what a login uses up or what has expired.
func (u UndoRecorder) engineDestruction(c *fsm.Transact) destruction {
	rq := u.rq
	switch folder, verb := path.Split(rq.Path); {
	case !slices.ContainsFunc(c.Writes, func(w fsm.Write) bool { return w.Kind != fsm.WritePut }):
	case rq.Op == acl.Delete:
		return destruction{fsm.EndsObject, "delete", rq.Path}
	case verb == "destroy", verb == "trim":
		return destruction{fsm.EndsObject, verb, strings.TrimSuffix(folder, "/")}
	}
	return destruction{}
}

// OffersUndo reports whether destructive requests reach an archive with their IDs.
func (n *Node) OffersUndo() bool { return n.Archives() && n.SupportsVersion(fsm.UndoVersion) }

// UndoStateOf tells whether an archived request with the subject s can be undone, or needs a restore.
func UndoStateOf(s fsm.RequestSubject) wire.UndoState {
	if s == fsm.EndsOther {
		return wire.UndoRestoreOnly
	}
	return wire.UndoAvailable
}
