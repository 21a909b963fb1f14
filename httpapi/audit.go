package httpapi

import (
	"crypto/sha256"
	"encoding/base64"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/gatewayapi"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/phase"
)

// Errors for a record that no audit device accepted, before and after the request's effect.
var (
	errRequestNotAudited = &apierror.Error{
		Status: http.StatusInternalServerError, Messages: []string{apierror.Multi("internal error")}, NoEffect: true,
	}
	errEffectNotAudited   = apierror.New(http.StatusInternalServerError, apierror.Multi("internal error"))
	errResponseNotAudited = apierror.New(http.StatusInternalServerError, "internal error")
)

// auditTrail writes the request record and the response record of one request.
type auditTrail struct {
	rq                 *request.Context
	store              Store
	unaudited          *unauditedRequests
	requestRecord      *audit.Record // nil until it is submitted
	recordedEvaluation int           // rq.Auth.Evaluations when requestRecord was made
	usesLeft           uint32        // of the caller, before this request was charged
	declaredErr        error         // the error of enableDeclaredDevices; final for this request
	failed             bool          // no device has accepted the request record
	// changesNothing marks a request without an effect. Its handler may run while the request
	// record is still pending, and the request then waits once for both records.
	changesNothing bool
	pending        audit.Pending

	mask  tokenMask
	route *request.Route    // nil until it is known
	check *gatewayapi.Check // nil unless the request is an authorization check
	// hasFixedRoute is true if the route belongs to no mount. The request may still call one, as a renewal does.
	hasFixedRoute bool
}

// enableDeclaredDevices ensures that the devices of the node's configuration record this request.
func (t *auditTrail) enableDeclaredDevices() error {
	rq := t.rq
	if !rq.Node.Audit.HasDeclared() || t.requestRecord != nil || t.declaredErr != nil {
		return t.declaredErr
	}
	var err error
	if rq.State.AuditTable, err = rq.Node.Audit.EnableDeclared(rq.Ctx, t.store); err != nil {
		rq.Node.Log.Error("cannot enable the declared audit devices", "error", err)
		t.declaredErr = apierror.New(http.StatusServiceUnavailable,
			"the audit devices of this node's configuration cannot be enabled: see its log")
	}
	return t.declaredErr
}

// recordRequest writes the request record once, before the request has any effect. err is the
// reason if the request is refused.
func (t *auditTrail) recordRequest(err error) error {
	rq := t.rq
	if e := t.enableDeclaredDevices(); e != nil {
		return e
	}
	if t.requestRecord == nil && rq.IsAudited() {
		rq.Node.SyncAudit(rq.State.AuditTable)
		r := t.newRecord(err)
		r.Type = "request"
		t.requestRecord, t.recordedEvaluation = r, rq.Auth.Evaluations
		t.pending = rq.Node.Audit.SubmitFor(phase.Of(rq.Ctx), r)
	}
	if t.changesNothing && err == nil && !t.failed {
		return nil
	}
	return t.awaitRequestRecord(err)
}

// awaitRequestRecord returns an error if no device has accepted the request record. err is as in recordRequest.
func (t *auditTrail) awaitRequestRecord(err error) error {
	if e := t.pending.Wait(); e != nil {
		t.rq.Node.Log.Error("failed to audit request", "path", recordedPath(t.rq), "error", e)
		t.failed = true
		t.unaudited.requests.Add(1)
	}
	if t.failed {
		return t.refuseUnrecorded(err)
	}
	return nil
}

// isFreeSelfLookup reports whether a request only reads its own token: it costs no use and no unit
// of a budget, stores no response, and involves no login.
func isFreeSelfLookup(rq *request.Context, rt *request.Route) bool {
	if rt == nil || rt.Path != "auth/token/lookup-self" {
		return false
	}
	pays := rq.Caller.UseLimited() || rq.Caller.Budget != 0
	storesResponse := rq.Input.WrapTTL != 0 || rq.Idempotency != nil
	return !pays && !storesResponse && !rq.Input.EphemeralLogin
}

// healthPaths are the routes that need a token and tell an operator why nodes do not serve.
var healthPaths = []string{metricsPath, "sys/storage/raft/autopilot/state"}

// refuseUnrecorded returns the error for a request whose record no audit device has accepted.
// refusal is the error that the request already has, or nil. An admitted read of healthPaths that
// changes nothing gets no error, because these routes must be able to show that the devices fail.
func (t *auditTrail) refuseUnrecorded(refusal error) error {
	switch rq := t.rq; {
	case refusal == errRequestNotAudited:
	case rq.Outcome.Decided, refusal != nil && apierror.From(refusal).Status == http.StatusInternalServerError:
		return errEffectNotAudited // the request may have run before the first device was enabled
	case refusal == nil && t.isFreeHealthRead():
		return nil
	}
	return errRequestNotAudited
}

// isFreeHealthRead reports whether the request reads one of healthPaths, and changes nothing.
func (t *auditTrail) isFreeHealthRead() bool {
	rq := t.rq
	if t.route == nil || rq.Mount != nil || !slices.Contains(healthPaths, t.route.Path) {
		return false
	}
	return rq.Op == acl.Read && rq.Input.WrapTTL == 0 && !rq.Meter().IsCharged()
}

// recordResponse writes the remaining records of a finished request and passes its result through.
// It returns an error instead if no device accepts a record.
func (t *auditTrail) recordResponse(rs *wire.Response, err error) (*wire.Response, error) {
	rq := t.rq
	if rq.Node.Audit == nil {
		return rs, err
	}
	if rq.Outcome.RateLimited && !rq.Meter().RateConfig().Audit {
		return rs, err
	}
	if e := t.enableDeclaredDevices(); e != nil {
		return nil, e
	}
	if rq.State.AuditTable == nil {
		rq.Scope().View(func(v fsm.ScopeView) { rq.State.AuditTable = v.Audit() })
	}
	if !rq.IsAudited() || err == errRequestNotAudited {
		return rs, err
	}
	if e := t.recordRequest(err); e != nil {
		return nil, e
	} else if t.failed {
		return rs, err
	}
	r := t.responseRecord(err)
	r.Response = auditResponse(rq, rs, err, &r.Request.Mount)
	r.Response.Outcome = t.outcome(rs, err)
	if rs != nil && err == nil && rs.Wrap == nil {
		r.ResponseJSON = rs.EncodeData()
	}
	t.mask.response(r)
	// For a login, the record shows the new token as the caller.
	if in := r.Response.Auth; in != nil && rq.Caller.Hash.IsZero() {
		known := *in
		known.PolicyResults = r.Auth.PolicyResults
		known.Origin = t.mask.origin(rq.Origins().CallerInRealTime())
		r.Auth = &known
	}
	response := rq.Node.Audit.SubmitFor(phase.Of(rq.Ctx), r)
	if e := t.awaitRequestRecord(err); e != nil {
		return nil, e
	}
	if e := response.Wait(); e != nil {
		rq.Node.Log.Error("failed to audit response", "path", recordedPath(rq), "error", e)
		t.unaudited.responses.Add(1)
		return nil, errResponseNotAudited
	}
	return rs, err
}

// responseRecord starts the response record. It reuses the request record unless the authorization
// or the error has changed since.
func (t *auditTrail) responseRecord(err error) *audit.Record {
	rq := t.rq
	if reason, _ := auditError(err); t.recordedEvaluation != rq.Auth.Evaluations ||
		t.mask.message(reason) != t.requestRecord.Error {
		r := t.newRecord(err)
		r.Type = "response"
		return r
	}
	return t.requestRecord.Answered()
}

// newRecord describes the caller and the request.
func (t *auditTrail) newRecord(err error) *audit.Record {
	rq := t.rq
	if t.requestRecord == nil {
		t.usesLeft = rq.Caller.UsesLeft
	}
	mt := rq.Scope().MountOf(rq.Path)
	if carriesClusterKeys(rq.Path, t.route) {
		mt.Tuning = mount.Tuning{}
	}
	r := &audit.Record{
		Headers: rq.Input.HTTP.Header, PlainRequest: mt.Tuning.AuditRequestKeys,
		PlainResponse: mt.Tuning.AuditResponseKeys, KnownField: t.route.HasField,
	}
	r.Error, _ = auditError(err)
	r.Auth = t.auditAuth(err)
	r.Request = &audit.Request{
		ClientID: clientID(rq), ClientToken: string(rq.Input.Token), ClientTokenAccessor: string(rq.Caller.Accessor),
		Data: rq.Input.Data,
		ID:   rq.ID(), Mount: auditedMount(rq.Node, &mt),
		Namespace: &audit.Namespace{ID: string(rq.Namespace.ID), Path: rq.Namespace.Path},
		Operation: auditOperation(rq.Op), Path: recordedPath(rq), KVVersion: auditedKVVersion(&mt),
	}
	if t.route != nil && t.route.PlainFields != nil {
		r.PlainRequest = slices.Concat(t.route.PlainFields, r.PlainRequest)
	}
	if t.check != nil {
		r.Request.Data, r.PlainRequest = t.check.AuditData()
		r.KnownField = everyField // the server chooses these field names, not a client
	} else if err == nil && t.isPermittedWrite() {
		r.WrittenField = writtenFields(t.route)
	}
	host, port, _ := net.SplitHostPort(rq.Input.HTTP.RemoteAddr)
	r.Request.RemoteAddress, r.Request.WrapTTL = host, wire.Seconds(rq.Input.WrapTTL)
	r.Request.RemotePort, _ = strconv.Atoi(port)
	if chain := request.ClientChain(rq.Input.HTTP); len(chain) > 0 {
		r.Request.ClientCertificateSerialNumber = chain[0].SerialNumber.String()
	}
	t.mask.rq = rq
	t.mask.request(r)
	return r
}

func everyField(string) bool { return true }

// isPermittedWrite reports whether the request has a token whose policies allow it to write at a route.
func (t *auditTrail) isPermittedWrite() bool {
	rq := t.rq
	writes := rq.Op == acl.Create || rq.Op == acl.Update || rq.Op == acl.Patch
	permitted := rq.HasToken() && rq.Auth.Decision.Allowed
	return writes && t.route != nil && permitted
}

// writtenFields returns the value of audit.Record.WrittenField for a write at rt: a function that
// reports whether a field belongs to the route.
func writtenFields(rt *request.Route) func(name string) bool {
	switch {
	case rt.Ops[acl.Update].StoresBody, rt.CallsPlugin:
		return everyField
	case strings.HasPrefix(rt.Path, "sys/grove/key-import/"):
		// The route cannot declare the field "keys", because no kind of field fits that list.
		return func(name string) bool { return name == "keys" || rt.HasField(name) }
	}
	return rt.HasField
}

// clusterKeyPaths are the path prefixes of the routes that need a token, and that take or return
// unseal keys, seal keys, join tokens or the parts of a root token.
var clusterKeyPaths = []string{
	"sys/rotate/", "sys/rekey", "sys/generate-root", "sys/decode-token",
	"sys/grove/unseal-keys", "sys/grove/rotate-seal-key", "sys/grove/join-token",
}

// carriesClusterKeys reports whether a request may carry keys of the cluster, so that the audit
// tuning of sys/ must not apply to it. The keys travel in fields such as "key" and "keys", which an
// operator may have exempted from hashing for the sake of other routes.
func carriesClusterKeys(path string, rt *request.Route) bool {
	if !strings.HasPrefix(path, "sys/") {
		return false
	}
	if rt == nil || rt.Entrance.IsOpen() {
		return true
	}
	return slices.ContainsFunc(clusterKeyPaths, func(start string) bool { return strings.HasPrefix(path, start) })
}

// auditAuth describes the caller, which is anonymous without a valid token.
func (t *auditTrail) auditAuth(err error) *audit.Auth {
	rq := t.rq
	c := &rq.Caller
	if c.Hash.IsZero() {
		out := audit.Anonymous()
		if rq.Auth.Decision.Allowed { // a login needs no policy
			out.PolicyResults = &audit.PolicyResults{Allowed: true}
		}
		return out
	}
	allowed := rq.Auth.Decision.Allowed && (err == nil || apierror.From(err).Status != http.StatusForbidden)
	out := &audit.Auth{
		Accessor: string(c.Accessor), Budget: c.Budget.String(), ClientToken: string(rq.Input.Token),
		DisplayName: c.DisplayName,
		Metadata:    c.Meta, Policies: c.Policies, Locks: fsm.LockNames(rq.Auth.Status.Locks),
		TokenPolicies: c.Policies, RemainingUses: t.usesLeft, PolicyResults: &audit.PolicyResults{Allowed: allowed},
	}
	out.EntityID = c.Login.Entity
	out.IdentityPolicies = rq.Node.IdentityPolicies(c)
	if len(out.IdentityPolicies) > 0 {
		out.Policies = rq.Node.PolicyUnion(c.Policies, out.IdentityPolicies)
	}
	out.TokenIssueTime = rq.Clock().Time(c.Created).Format(time.RFC3339)
	out.TokenTTL = wire.Seconds(c.TTL)
	out.TokenType = c.Type.String()
	out.Origin = rq.Origins().CallerInRealTime()
	out.Creators = strings.Fields(c.Login.Creators)
	out.SetConstraints(c.Constraints)
	out.SetOwner(rq.Scope().Owner(c.Login.Owner()).Brief())
	out.Limits = auditedLimits(rq.Node, c.Limits)
	out.PolicyResults.RefusedByLimits = rq.Auth.Decision.RefusedByLimits && !allowed
	if allowed {
		out.PolicyResults.GrantingPolicies = t.grantingPolicies()
	}
	return out
}

// auditedLimits describes the limits of a token, nil if it has none.
func auditedLimits(n *request.Node, limits token.PackedLimits) *audit.Limits {
	if limits == "" {
		return nil
	}
	return audit.NewLimits(limits, n.EnforcesCeilings())
}

// auditError returns the error for an audit record. A 400 may quote secrets from the request, so,
// as in Vault, its message is returned as response data, which devices hash.
func auditError(err error) (plain string, data map[string]any) {
	if err == nil {
		return "", nil
	}
	f := apierror.From(err)
	if f.Status == http.StatusBadRequest {
		return "", map[string]any{"error": f.Error()}
	}
	return f.Error(), nil
}

// grantingPolicies returns each policy of the caller that allows the request on its own.
func (t *auditTrail) grantingPolicies() (out []audit.Policy) {
	for _, name := range t.matchingPolicies() {
		if name == policy.Root || t.grants(name) {
			out = append(out, audit.Policy{Name: name, NamespaceID: string(t.rq.Caller.Namespace()), Type: "acl"})
		}
	}
	return out
}

// matchingPolicies returns the sorted policies of the caller that may allow the request. The ACL
// that has decided the request knows which policies have a rule for the path, so the cost does not
// grow with the caller's other policies.
func (t *auditTrail) matchingPolicies() (names []string) {
	switch rq := t.rq; {
	case t.check != nil:
		names = t.check.AppendMatchingPolicies(nil)
	case rq.Auth.DecidedBy != nil && rq.Op != acl.Help:
		names = rq.Auth.DecidedBy.AppendMatchingPolicies(nil, rq.Path)
	default:
		return rq.Node.PolicyNames(&rq.Caller)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// grants reports whether a token that has only the named policy could make the request.
func (t *auditTrail) grants(name string) bool {
	rec := token.Record{Policies: []string{name}, Path: t.rq.Caller.Path}
	if t.check != nil {
		return t.check.GrantsAny(&rec)
	}
	return t.rq.Scope().TokenACL(&rec, t.rq.Auth.CaseInsensitiveFrom).Allowed(t.rq.ACLRequest(t.route)).Allowed
}

// clientID returns the caller's entity after merges. For a token without an entity, it derives an ID
// from the policies and the namespace, as Vault does.
func clientID(rq *request.Context) string {
	if rq.Caller.Hash.IsZero() {
		return ""
	}
	if id := rq.Caller.Login.Entity; id != "" {
		return rq.Scope().Owner(id).ID
	}
	names := rq.Caller.Policies
	if !slices.IsSorted(names) {
		names = slices.Sorted(slices.Values(names))
	}
	sum := sha256.Sum256([]byte(strings.Join(names, "\x7f") + "\x00" + string(rq.Caller.Namespace())))
	return base64.StdEncoding.EncodeToString(sum[:])
}

func auditedMount(n *request.Node, mt *mount.Mount) audit.Mount {
	if mt.Path == "" {
		return audit.Mount{}
	}
	class := "secret"
	if mt.Auth() {
		class = "auth"
	}
	return audit.Mount{
		Accessor: mt.Accessor, Class: class, Point: mt.Path, RunningVersion: n.Engines.Version, Type: mt.ShownType(),
	}
}

var operationNames = map[acl.Operation]string{
	acl.Create: "create", acl.Read: "read", acl.Update: "update", acl.Delete: "delete", acl.List: "list",
	acl.Patch: "patch", acl.Help: "help",
}

func auditOperation(op acl.Operation) string {
	if n, ok := operationNames[op]; ok {
		return n
	}
	return "header"
}

// auditResponse describes the response, except for the data of a successful one.
func auditResponse(rq *request.Context, rs *wire.Response, err error, mt *audit.Mount) *audit.Response {
	out := &audit.Response{Served: audit.Served(*mt), MFA: rq.Outcome.MFA, AccessRequest: rq.Outcome.AccessRequest}
	if rs == nil || err != nil {
		_, out.Data = auditError(err)
		out.Warnings = rq.Warnings
		return out
	}
	if w := rs.Wrap; w != nil {
		out.WrapInfo = &audit.WrapInfo{
			Token: string(w.Token), Accessor: string(w.Accessor), TTL: w.TTL,
			CreationTime: w.CreationTime.Format(time.RFC3339Nano), CreationPath: w.CreationPath,
			WrappedAccessor: w.WrappedAccessor,
		}
		return out
	}
	out.Warnings = rq.AllWarnings(rs)
	if rs.Lease.ID != "" {
		out.Secret = &audit.Secret{LeaseID: rs.Lease.ID}
	}
	if rs.Auth != nil && rs.Auth.MFARequirement == nil {
		out.Auth = auditIssuedToken(rq.Clock().Calendar(), rs.Auth)
		out.Auth.Limits = auditedLimits(rq.Node, rs.Auth.Limits)
		out.Auth.SetConstraints(rs.Auth.Constraints)
		out.Auth.SetOwner(rq.Scope().Owner(rs.Auth.EntityID).Brief())
	}
	return out
}

// auditIssuedToken describes the token that a response issues or renews.
func auditIssuedToken(calendar token.Calendar, au *wire.Auth) *audit.Auth {
	out := &audit.Auth{
		Accessor: string(au.Accessor), ClientToken: string(au.ClientToken), DisplayName: au.DisplayName,
		EntityID: au.EntityID, Metadata: au.Metadata,
		NumUses: au.NumUses, Policies: au.Policies, TokenPolicies: au.TokenPolicies,
		IdentityPolicies: au.IdentityPolicies,
	}
	out.TokenTTL, out.TokenType = au.LeaseDuration, au.TokenType
	if au.Created != 0 {
		out.TokenIssueTime = calendar.Time(au.Created).Format(time.RFC3339)
	}
	return out
}
