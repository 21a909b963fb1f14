package request

import (
	"cmp"
	"encoding/binary"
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

// destructionOf is the list of the destructive commands.
func (rq *Context) destructionOf(c fsm.Command) destruction {
	d := rq.endedBy(c)
	if d.subject != 0 && !rq.InRoot() { // the team chooses the rest of the text
		d.verb = "in " + rq.Namespace.Path + ": " + d.verb
	}
	return d
}

func (rq *Context) endedBy(c fsm.Command) destruction {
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
		return rq.ruleDestruction(c)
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
		return rq.engineDestruction(c)
	case *fsm.Prepare:
		return rq.engineDestruction(&c.Step)
	case *fsm.ChangeCertificates:
		return rq.engineDestruction(&c.Step)
	case *fsm.MoveMount:
		return destruction{fsm.EndsOther, "move mount", c.From}
	case *fsm.DeleteEntities, *fsm.PruneEntities, *fsm.DeleteGroup:
		if rq.Node.SupportsVersion(fsm.IdentityUndoVersion) {
			return destruction{fsm.EndsObject, "delete", rq.Path + rq.deletedName(c)}
		}
		return destruction{fsm.EndsOther, "delete", rq.Path}
	case *fsm.DeleteEntityAlias, *fsm.DeleteGroupAlias, *fsm.DeletePlan, *fsm.DeleteMFAMethod, *fsm.DeleteMFAEnforcement,
		*fsm.DeleteNotice:
		return destruction{fsm.EndsOther, "delete", rq.Path}
	case *fsm.PutSetting:
		if rq.Op == acl.Delete {
			return destruction{fsm.EndsOther, "delete", rq.Path}
		}
	}
	return destruction{}
}

// deletedName returns the name of a group or an entity that is deleted by its ID, so that the list finds it.
func (rq *Context) deletedName(c fsm.Command) (suffix string) {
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

// ruleDestruction counts a write only if it changes a rule, because tools write all of theirs on each run.
func (rq *Context) ruleDestruction(c fsm.Command) (d destruction) {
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

// engineDestruction goes by the request, because engines also delete what a login uses up or what has expired.
func (rq *Context) engineDestruction(c *fsm.Transact) destruction {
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

// UndoStateOf returns the state of a request that the archive has.
func UndoStateOf(s fsm.RequestSubject) wire.UndoState {
	if s == fsm.EndsOther {
		return wire.UndoRestoreOnly
	}
	return wire.UndoAvailable
}

// maxNotedText bounds the work of masking. The journal keeps so much less that it never shows a token which
// this bound has cut.
const maxNotedText = 4 << 10

// withRequestID attaches the ID of the request to c if the log must tell it. The audit records of dead tokens
// name the ID, and an undo or a restore finds the request by it. inner is c without its attachments.
func (rq *Context) withRequestID(c, inner fsm.Command, d destruction) (fsm.Command, error) {
	noted := d.subject != 0 && rq.Node.OffersUndo()
	if !noted && !(rq.IsAudited() && (fsm.RevokesOtherTokens(inner) || rq.Node.Archives())) {
		return c, nil
	}
	named, err := fsm.NewForRequest(rq.ID(), c)
	if err != nil || !noted {
		return named, err
	}
	mask := func(text string) string {
		return strings.ToValidUTF8(rq.Node.MaskTokens(rq, text[:min(len(text), maxNotedText)]), "")
	}
	named.Note = &fsm.RequestNote{
		Subject: d.subject, Action: strings.TrimSpace(d.verb + " " + mask(d.target)),
		Caller: rq.Caller.Accessor, CallerName: mask(rq.Caller.DisplayName),
	}
	if rq.HasToken() {
		share := rq.Pacer().Share()
		holder := cmp.Or(share.Entity, share.Tree)
		named.Note.Holder, named.Note.Sudo = binary.BigEndian.Uint64(holder[:]), share.Sudo
	}
	return named, nil
}

// offerUndo sets Outcome.Undo after the proposed command c has succeeded.
func (rq *Context) offerUndo(c fsm.Command, d destruction, r *fsm.Result) {
	named, _ := c.(*fsm.ForRequest)
	if d.subject == fsm.EndsTokens && r.Code == 0 && rq.HasToken() && named != nil && named.Note != nil {
		rq.Outcome.ArchivedRevocation = true
	}
	switch {
	case d.subject == 0, r.Code != 0, d.subject == fsm.EndsTokens && r.Count == 0:
	case !rq.HasToken(): // a stranger must not learn whether a reported key was alive
	case named != nil && named.Note != nil:
		rq.Outcome.Undo = UndoStateOf(d.subject)
	case d.subject != fsm.EndsCaller && d.subject != fsm.EndsRuleVersion && !rq.Node.Archives():
		rq.Outcome.Undo = wire.UndoNoArchive
	}
}

// OfferUndoAgain sets Outcome.Undo for the repeat of a request with an idempotency key.
func (rq *Context) OfferUndoAgain() {
	var journal fsm.Journal
	rq.Node.cluster().View(func(v fsm.ClusterView) { journal = v.Journal() })
	if e, ok := journal.Find(rq.ID()); ok {
		rq.Outcome.Undo = UndoStateOf(e.Note.Subject)
	}
}
