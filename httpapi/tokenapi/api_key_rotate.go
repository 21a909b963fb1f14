package tokenapi

import (
	"cmp"
	"net/http"
	"path"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// defaultOverlap is the time for which a replaced key still works if the request names no overlap.
const (
	defaultOverlap = time.Hour
)

// rotatesAny is the route that reaches tokens outside of the caller's tree.
const rotatesAny = "sys/grove/keys/rotate"

var rotateFields = engine.Fields{"overlap": engine.Seconds, "reissue": engine.Boolean}

// KeyRoutes returns the routes for rotations and for reports of leaked keys.
func KeyRoutes() []request.Route {
	return []request.Route{
		{Path: request.RotatesSelf, Ops: request.Ops{
			acl.Update: request.Write(rotateFields, rotateSelf).Needs(keyFeature),
		}},
		{Path: rotatesAny, Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: request.Write(rotateFields.With(accessorField), rotateAccessor).Needs(keyFeature),
		}},
		{Path: request.OwnPrefix + "tokens/{accessor:[^/]+}/rotate", Ops: request.Ops{
			acl.Update: request.Write(rotateFields, rotateOwn).Needs(keyFeature),
		}},
		{Path: "sys/grove/keys/revoke-previous", Entrance: request.BySudo, Ops: request.Ops{
			acl.Update: request.Write(accessorField, revokePrevious).Needs(keyFeature),
		}},
		{Path: "sys/grove/keys/report-leak", Entrance: request.Report, Ops: request.Ops{
			acl.Update: request.Query(tokenField, reportLeak), // it has no caller to charge
		}},
	}
}

var (
	errBatchRotated       = apierror.BadRequest("a batch token can neither be rotated nor rotate another token")
	errPreviousKeyRotates = apierror.New(http.StatusForbidden,
		"permission denied: this key was replaced by a rotation, and only the new key may rotate")
	errPreviousKeyOrphans = apierror.BadRequest("this key was replaced by a rotation: send the new key")
	errPreviousKeyStores  = apierror.BadRequest("this key was replaced by a rotation, " +
		"and the cubbyhole belongs to the new key")
)

// rotateSelf rotates the caller's own key. It refuses a reissue while the overlap of a rotation by
// another token runs. The reissued key would have no lineage, because a rotation stores only one, and
// during that overlap it stores the lineage of the previous key.
func rotateSelf(rq *request.Context) (*wire.Response, error) {
	last := rq.Auth.Status.Rotation
	reissuesForeignRotation := rq.Fields.Boolean("reissue") && last.Overlaps(rq.State.Now) && !last.BySelf
	if reissuesForeignRotation && !rq.KeyResolver().CallerUsesPrevious() {
		return nil, apierror.BadRequest("this key is not lost: to replace it during the overlap, send the overlap 0, " +
			"which ends both keys")
	}
	return rotate(rq, &rq.Caller)
}

func rotateAccessor(rq *request.Context) (*wire.Response, error) {
	rec, err := rq.Tokens().FindAccessor()
	if err != nil {
		if end, invalid := overlapEnd(rq); end == 0 && invalid == nil {
			rq.Undo().NoteMiss(&fsm.RecordMiss{Target: fsm.MissedKeys, Accessor: rq.Fields.Text("accessor")})
		}
		return nil, err
	}
	return rotateOther(rq, &rec, true)
}

func rotateOwn(rq *request.Context) (*wire.Response, error) {
	rec, ok := rq.Tokens().FindOwn(token.Accessor(rq.Fields.Text("accessor")))
	if !ok {
		return nil, apierror.New(http.StatusNotFound, "no live token has this accessor")
	}
	return rotateOther(rq, &rec, false)
}

// rotateOther gives another token a new key, if the caller could create a token with the same rights.
// If anyTree is false, the target must be a descendant of the caller.
func rotateOther(rq *request.Context, target *token.Record, anyTree bool) (*wire.Response, error) {
	if err := checkTakeover(rq, target, anyTree); err != nil {
		return nil, err
	}
	creation := request.RateTally{Table: rq.State.Rates}
	creation.Include(path.Join(createPath, target.Role))
	if err := rq.Meter().CountRates(&creation); err != nil {
		return nil, err
	}
	return rotate(rq, target)
}

// rotate gives target a new key. It renders the response before it proposes, so that the command
// stores the response for a wrapping token or an Idempotency-Key. A repeated request then receives
// the same new key, if the key with which it is sent still works.
func rotate(rq *request.Context, target *token.Record) (*wire.Response, error) {
	switch {
	case !rq.State.BarrierPassed:
		return nil, apierror.ErrStale // the response shows the present state of the token
	case rq.Caller.Type == token.Batch:
		return nil, errBatchRotated
	case rq.KeyResolver().CallerUsesPrevious():
		return nil, errPreviousKeyRotates
	}
	if ro, _ := findRole(rq, target.Role); ro.TokenBindCertificate && target.Constraints.Binding().IsZero() {
		return nil, apierror.BadRequest("the role %q now has token_bind_certificate, and a rotation would give an "+
			"unbound key: create a new token, and revoke this one", ro.Name)
	}
	end, err := overlapEnd(rq)
	if err != nil {
		return nil, err
	}
	id, err := newKeyOf(rq, target)
	if err != nil {
		return nil, err
	}
	c := &fsm.RotateToken{
		Caller: rq.CommandCaller(), Target: target.Accessor, Key: rq.KeyResolver().KeyHash(id), Hint: id.Hint(),
		OverlapEnd: end, Reissue: rq.Fields.Boolean("reissue"),
	}
	rs, err := rq.Responder().Prerender(showRotation(rq, id, *target, c))
	if err != nil {
		return nil, err
	}
	if _, err := rq.Propose(c); err != nil {
		return nil, asInvalid(err)
	}
	rq.Node.KeyCounts.Rotations.Add(1)
	return rs, nil
}

// newKeyOf mints the next key of a token. If the token rotates itself, the new key continues the
// lineage of the current key.
func newKeyOf(rq *request.Context, target *token.Record) (token.ID, error) {
	ro, _ := findRole(rq, target.Role)
	prefix := cmp.Or(ro.KeyPrefix, target.Hint.Prefix())
	if target.Hash != rq.Caller.Hash {
		return prefix.NewID(rq.Node.Rand)
	}
	origin := rq.Auth.Status.Rotation.OriginAfter(rq.KeyResolver().KeyHash(rq.Input.Token))
	return prefix.NewSuccessor(rq.Node.Rand, token.LineageOf(origin), rq.State.Cluster.Salt)
}

// overlapEnd returns the end of the requested overlap, 0 for none.
func overlapEnd(rq *request.Context) (token.Instant, error) {
	overlap, given := rq.Fields.Seconds("overlap"), rq.Fields.Has("overlap")
	raw, sent := rq.Input.Data["overlap"]
	switch reissue := rq.Fields.Boolean("reissue"); {
	case sent && (raw == nil || raw == ""), overlap < 0, overlap > fsm.MaxLife:
		// An unset variable must not end a key at once.
		return 0, apierror.BadRequest("field overlap: want a duration from 0 to %s, such as 24h",
			wire.FormatDuration(fsm.MaxLife))
	case reissue && given:
		return 0, apierror.BadRequest("reissue keeps the running overlap: send no overlap")
	case reissue, given && overlap == 0:
		return 0, nil
	}
	return rq.State.Now.Add(cmp.Or(overlap, defaultOverlap)), nil
}

// showRotation describes the token as it is after c.
func showRotation(rq *request.Context, id token.ID, rec token.Record, c *fsm.RotateToken) *wire.Response {
	rec.NumUses = rec.UsesLeft
	if rec.UseLimited() && rec.Hash == rq.Caller.Hash {
		rec.NumUses--
	}
	end := c.OverlapEnd
	if last := rq.State.Rotations.Of(rec.Hash); c.Reissue && last != nil {
		end = last.PreviousEnd
	}
	var tokenEnd token.Instant
	rq.Scope().View(func(v fsm.ScopeView) {
		tokenEnd = v.Tokens().EarliestDeadline(rec.Hash)
		if entries, _ := v.CubbyholeStore().Get(rec.Hash, rq.State.Now); entries.Len() > 0 {
			rq.Warn("the token's cubbyhole was emptied, because only the previous key could decrypt it")
		}
	})
	if tokenEnd != 0 && tokenEnd < end {
		rq.Warn("the token expires at %s, before the overlap ends: a rotation does not renew it",
			rq.Clock().Time(tokenEnd).Format(time.RFC3339))
	}
	data := map[string]any{"previous_key_expire_time": rq.Clock().Time(max(end, rq.State.Now)).Format(time.RFC3339Nano)}
	if c.Hint != "" {
		data["key_hint"] = string(c.Hint)
	}
	ttl := max(0, rec.Deadline.Sub(rq.State.Now))
	return &wire.Response{Auth: rq.Entities().NewAuth(id, &rec, ttl), Data: data, MountType: "system"}
}
