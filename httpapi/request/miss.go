package request

import (
	"cmp"
	"net/http"
	"path"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// RecordMiss writes a miss to the Raft log if refusal says that an admitted request has found
// nothing to end. It then returns refusal. The client concludes that the target has ended, so an
// undo must not bring the target back.
func (u UndoRecorder) RecordMiss(refusal error) error {
	miss := cmp.Or(u.miss, u.missedPath(apierror.From(refusal).Status))
	return cmp.Or(u.CommitMiss(miss), refusal)
}

// CommitMiss writes a miss to the Raft log if an undo could need it. miss may be nil.
func (u UndoRecorder) CommitMiss(miss *fsm.RecordMiss) error {
	rq := u.rq
	if miss == nil || len(miss.Path)+len(miss.Accessor) > maxNotedText || !rq.Node.OffersUndo() {
		return nil
	}
	if miss.Target == fsm.MissedIdentity && !rq.Node.SupportsVersion(fsm.IdentityUndoVersion) {
		return nil
	}
	miss.Seen = rq.State.Version.Index
	var confined fsm.Command = miss
	if !rq.InRoot() {
		var err error
		if confined, err = rq.confine(miss); err != nil {
			return nil // the miss names something that cannot exist in a namespace
		}
	}
	c, err := fsm.NewForRequest(rq.ID(), confined)
	if err != nil {
		return err
	}
	r, err := rq.Node.store.Propose(rq.Ctx, c)
	if r.Stale { // an undo may have brought the target back meanwhile
		rq.Outcome.Decided = false
		return apierror.ErrStale
	}
	return apierror.AsUnavailable(err)
}

// maxMissedIDs keeps a miss within maxNotedText.
const maxMissedIDs = 100

// MissIdentities notes which of the entities or groups that the request changes do not exist.
// RecordMiss records them if the request is then refused.
func (u UndoRecorder) MissIdentities(ids ...identity.ID) {
	rq := u.rq
	var missing []string
	rq.Scope().View(func(v fsm.ScopeView) {
		for _, id := range ids {
			if _, stored := v.Identities().OfToken(id.String()); !stored && v.Identities().Group(id) == nil {
				missing = append(missing, id.String())
			}
		}
	})
	u.miss = nil
	if len(missing) > 0 {
		u.miss = &fsm.RecordMiss{Target: fsm.MissedIdentity, Path: strings.Join(missing[:min(len(missing), maxMissedIDs)], " ")}
	}
}

// MissOwner is MissIdentities for an entity that text names, in any form that FindEntity accepts.
func (u UndoRecorder) MissOwner(text string) {
	rq := u.rq
	rq.Scope().View(func(v fsm.ScopeView) {
		if _, found := FindEntity(v, text); found || text == "" {
			return
		}
		u.miss = &fsm.RecordMiss{Target: fsm.MissedIdentity, Path: text}
		accessor, name := parseAlias(v, text)
		if _, isAlias := v.MountTable().ByAccessor(accessor); isAlias {
			u.miss.Accessor, u.miss.Path = accessor, name
		}
	})
}

// missedPath returns the miss that a refusal with the given status means at an engine or at a path
// without a mount, or nil. It skips the built-in routes and KV, because they propose their commands
// even for missing targets, or call NoteMiss.
func (u UndoRecorder) missedPath(status int) *fsm.RecordMiss {
	rq := u.rq
	for _, builtin := range []string{"sys/", "identity/", "cubbyhole/", TokenMount} {
		if strings.HasPrefix(rq.Path, builtin) {
			return nil
		}
	}
	var missed bool
	switch verb := path.Base(rq.Path); {
	case rq.Op != acl.Delete && rq.Op != acl.Update && rq.Op != acl.Create:
	case rq.Mount != nil && rq.Mount.Entry.Type == fsm.SecretsMountType:
	case verb == "destroy", verb == "revoke", verb == "revoke-with-key":
		missed = status == http.StatusNotFound
	case rq.Op == acl.Delete, verb == "trim": // as in Vault, some engines answer 400
		missed = status == http.StatusNotFound || status == http.StatusBadRequest
	case strings.Contains(rq.Path, "/destroy/"), strings.Contains(rq.Path, "/delete/"): // versions of a secret
		missed = rq.Mount == nil
	}
	if !missed {
		return nil
	}
	miss := &fsm.RecordMiss{Target: fsm.MissedPath, Path: rq.Path}
	if strings.HasSuffix(rq.Path, "-accessor/destroy") {
		accessor, _ := rq.Input.Data["secret_id_accessor"].(string)
		miss.Accessor = strings.TrimSpace(accessor)
	}
	return miss
}
