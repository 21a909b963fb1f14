package tokenapi

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

var createFields = engine.Fields{
	"id": engine.Text, "display_name": engine.Text, "policies": engine.Array, "meta": engine.Pairs,
	"budget_requests": engine.Integer, "budget_tokens": engine.Integer, "budget_refill": engine.Text,
	"budget_warn_percent": engine.Integer, "budget_kept_periods": engine.Integer,
	"no_parent": engine.Boolean, "no_default_policy": engine.Boolean,
	"renewable": engine.Boolean, "ttl": engine.Text, "lease": engine.Text, "explicit_max_ttl": engine.Text,
	"period": engine.Text, "type": engine.Text, "num_uses": engine.Integer,
	"entity_alias": engine.Text, "track_usage": engine.Boolean, "require_customer_budget": engine.Boolean,
}.With(narrowingFields).With(constraintFields)

func createToken(rq *request.Context) (*wire.Response, error) { return createWithoutRole(rq, false) }

func createOrphan(rq *request.Context) (*wire.Response, error) { return createWithoutRole(rq, true) }

// createWithoutRole refuses a role in the body, because the token would have none of its limits.
func createWithoutRole(rq *request.Context, orphan bool) (*wire.Response, error) {
	for _, name := range rq.IgnoredFields {
		role, _ := rq.Input.Data[name].(string)
		if role != "" && (name == "role" || name == "role_name") {
			return nil, apierror.BadRequest("unknown field %q would restrict nothing, and nothing was done: "+
				"name the role in the path, as in %s/ROLE", name, createPath)
		}
	}
	return create(rq, nil, orphan)
}

func createWithRole(rq *request.Context) (*wire.Response, error) {
	ro, ok := findRole(rq, rq.Fields.Text("role_name"))
	if !ok {
		return nil, apierror.BadRequest("unknown role %s", rq.Fields.Text("role_name"))
	}
	return create(rq, ro, false)
}

// tokenDraft is a token under construction, with the inputs of the creation rules.
type tokenDraft struct {
	rq       *request.Context
	role     *tokenRole // nil without a role
	rec      token.Record
	id       token.ID
	orphan   bool // requested through create-orphan
	elevated bool // see fsm.CreateToken
	// The effective limits include those of the role, which the record does not store.
	period, explicitMax time.Duration

	budgets  []budget.Limits // to open, the outermost first
	customer token.BudgetID  // 0 unless the role has a plan
	// ownCustomer is the name of the creator's customer, if the role has no plan.
	ownCustomer string
	// asked holds the constraints that the request adds. Those of rec include the creator's.
	asked token.Constraints
	// ofEntity holds the named policies that the creator has only through its entity or its groups.
	ofEntity []string
}

// draftToken describes the token that a request to path asks for, without its ID. The checks run in
// Vault's order, so a request with several faults gets the same error as from Vault.
func draftToken(rq *request.Context, path string, ro *tokenRole, orphan bool) (*tokenDraft, error) {
	d := &tokenDraft{rq: rq, role: ro, orphan: orphan, elevated: rq.Auth.Decision.Sudo, rec: token.Record{
		Type: token.Service, Parent: rq.Caller.Hash, Path: rq.Key(path),
	}}
	for _, step := range []func() error{
		d.checkNamespace, d.checkKind, d.checkExchange, d.checkKeyRole, d.chooseBudgets, d.checkSizes, d.applyRole, d.applyNames,
		d.markChildOfConsent, d.choosePolicies, d.refuseRootBatch, d.chooseParent, d.narrow,
		d.parseTTLs, d.chooseTTL, d.checkDepth, d.inherit, d.chooseEntity, d.withholdIssuer, d.inheritLimits,
		d.bindToCreator, d.withholdUnnamed, d.constrain,
		d.inheritProof, d.chooseUsageTracking, d.inheritCustomer,
	} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// create issues a token whose creator is the caller. ro may be nil.
func create(rq *request.Context, ro *tokenRole, orphan bool) (*wire.Response, error) {
	d, err := draftToken(rq, rq.Path, ro, orphan)
	if err != nil {
		return nil, err
	}
	if err := d.chooseCustomer(); err != nil {
		return nil, err
	}
	d.warnOfPoliciesOutsideScope()
	if d.rec.Type == token.Batch {
		return d.issueBatch()
	}
	d.bindToRun()
	chosen := d.id != ""
	if err := d.assignID(); err != nil {
		return nil, err
	}
	if chosen {
		if err := rq.Tokens().BarOriginal(d.rec.Hash); err != nil {
			return nil, err
		}
	}
	rs, err := d.store()
	if e, refused := errors.AsType[*fsm.Error](err); refused && e.Code == fsm.Forbidden {
		// An incident may cover the caller's new tokens while the caller itself still works. "invalid
		// token" would then mislead, so the refusal by the incident takes precedence.
		trail := rq.Origins().Caller().Then(token.NewStep(token.TokenStep, 0, rq.State.Now, d.rec.Path))
		err = cmp.Or(rq.Origins().Admit(trail), err)
	}
	return rs, err
}

// store proposes a service token.
func (d *tokenDraft) store() (*wire.Response, error) {
	rq := d.rq
	switch {
	case rq.Input.WrapTTL > 0:
		return d.createWrapped()
	case rq.Idempotency != nil:
		return d.createIdempotently()
	}
	r, err := rq.Propose(d.command())
	if err != nil {
		return nil, err
	}
	if err := d.warnMissingPolicies(r.Index); err != nil {
		return nil, err
	}
	return describeLimits(rq, showToken(rq, d.id, &r), r.Token, r.Index), nil
}

func (d *tokenDraft) command() *fsm.CreateToken {
	c := &fsm.CreateToken{
		Caller: d.rq.CommandCaller(), Token: d.rec, Elevated: d.elevated, Budgets: d.budgets, Customer: d.customer,
	}
	c.Token.Constraints = d.asked.Pack()
	c.Token.Login.Origin = d.rq.Origins().Clients().Pack()
	return c
}

// createWrapped renders the response before it proposes. This is safe because apply changes none of
// the rendered fields, and rejects the command as stale if a missing policy has been created.
func (d *tokenDraft) createWrapped() (*wire.Response, error) {
	d.addPolicyWarnings(d.missingPolicies())
	rs := &wire.Response{Auth: d.rq.Entities().NewAuth(d.id, &d.rec, d.rec.TTL), MountType: "token"}
	return d.rq.CommitAndRespond(d.command(), rs)
}

// createIdempotently adds the policy warnings before it proposes, so that the memo stores them.
// Apply rejects the command as stale if those policies have changed.
func (d *tokenDraft) createIdempotently() (*wire.Response, error) {
	d.addPolicyWarnings(d.missingPolicies())
	d.rq.Entities().RememberPolicies(&d.rec)
	d.rq.Idempotency.Memo.ID = token.ID(d.rq.Fields.Text("id"))
	r, err := d.rq.Propose(d.command())
	return showCreated(d.rq, &r, err)
}

// showCreated renders the token that a request with an Idempotency-Key has created.
func showCreated(rq *request.Context, r *fsm.Result, err error) (*wire.Response, error) {
	if err != nil {
		return nil, err
	}
	id := rq.Idempotency.Memo.ID
	if id == "" {
		if id, err = newTokenID(rq, r.Token.Hint.Prefix()); err != nil {
			return nil, err
		}
	}
	return showToken(rq, id, r), nil
}

func showToken(rq *request.Context, id token.ID, r *fsm.Result) *wire.Response {
	return &wire.Response{Auth: rq.Entities().NewAuth(id, r.Token, r.Token.TTL), MountType: "token"}
}

// isBelowCreator reports whether the token belongs to a namespace below that of its creator.
func (d *tokenDraft) isBelowCreator() bool { return d.rq.Caller.Namespace() != d.rq.Namespace.ID }

// checkNamespace checks that the creator may make a token in a namespace below its own. It refuses a chosen
// ID outside of the root namespace, because a conflict would reveal a token of another namespace.
func (d *tokenDraft) checkNamespace() error {
	rq := d.rq
	if d.isBelowCreator() {
		if err := fsm.CheckCreationBelow(&rq.Caller, rq.Auth.Decision.Sudo); err != nil {
			return apierror.BadRequest("%v", err)
		}
	}
	if rq.Fields.Text("id") != "" {
		return rq.RequireRoot("a chosen token ID")
	}
	return nil
}

// checkKind checks that the caller may create tokens, and validates type, uses and alias.
func (d *tokenDraft) checkKind() error {
	rq := d.rq
	switch {
	case rq.Caller.Type == token.Batch:
		return errBatchChildren
	case rq.Caller.UsesLeft == 1: // Vault has already revoked the token at this point
		return apierror.BadRequest("parent token lookup failed: no parent found: " +
			"restricted use token cannot generate child tokens")
	case rq.Caller.UseLimited():
		return apierror.BadRequest("restricted use token cannot generate child tokens")
	}
	switch d.kind() {
	case "", "service":
	case "batch":
		if err := d.setBatchType(); err != nil {
			return err
		}
	default:
		return apierror.BadRequest("invalid 'token_type' value")
	}
	alias := d.entityAlias()
	switch {
	case rq.Fields.Integer("num_uses") < 0:
		return apierror.BadRequest("number of uses cannot be negative")
	case alias == "":
		return nil
	case d.role == nil:
		return apierror.BadRequest("'entity_alias' is only allowed in combination with token role")
	}
	allowed := d.role.AllowedEntityAliases
	budget := engine.MatchBudget{Unlimited: rq.InRoot()}
	if err := budget.Spend("allowed_entity_aliases", allowed, []string{alias}); err != nil {
		return err
	}
	if !matchesAny(alias, allowed, allowed) {
		return apierror.BadRequest("invalid 'entity_alias' value")
	}
	return nil
}

// kind returns the requested token type, unless the role overrides it.
func (d *tokenDraft) kind() string {
	kind := d.rq.Fields.Text("type")
	if d.role == nil {
		return kind
	}
	switch t := d.role.TokenType; {
	case t == "service", t == "batch":
		return t
	case t == "default-batch" && kind == "":
		return "batch"
	}
	return kind
}

// checkSizes refuses oversized fields before they are copied.
func (d *tokenDraft) checkSizes() error {
	rq := d.rq
	for _, f := range []string{"display_name", "id"} {
		if len(rq.Fields.Text(f)) > request.MaxNameBytes {
			return apierror.BadRequest("field %s: at most %d bytes are allowed", f, request.MaxNameBytes)
		}
	}
	if rq.Fields.Integer("num_uses") > request.MaxNumUses {
		return apierror.BadRequest("field num_uses: at most %d uses are allowed", request.MaxNumUses)
	}
	size := 0
	for k, v := range rq.Fields.Pairs("meta") {
		size += len(k) + len(v)
	}
	if size > request.MaxMetaBytes {
		return apierror.BadRequest("field meta: at most %d bytes are allowed", request.MaxMetaBytes)
	}
	return nil
}

// applyRole sets use limit, renewability and path from the request and the role.
func (d *tokenDraft) applyRole() error {
	rec, ro := &d.rec, d.role
	rec.NumUses = uint32(d.rq.Fields.Integer("num_uses"))
	rec.Renewable = !d.rq.Fields.Has("renewable") || d.rq.Fields.Boolean("renewable")
	if ro == nil {
		return nil
	}
	rec.Role = ro.Name
	rec.Renewable = rec.Renewable && ro.Renewable
	if ro.TokenNumUses > 0 && (rec.NumUses == 0 || ro.TokenNumUses < rec.NumUses) {
		rec.NumUses = ro.TokenNumUses
	}
	if ro.PathSuffix != "" {
		rec.Path += "/" + ro.PathSuffix
	}
	return nil
}

var notInDisplayNames = lazyregexp.New(`[^a-zA-Z0-9-]`)

// displayNameOf returns the display name of a token for which its creator has chosen a name.
func displayNameOf(name string) string {
	if name == "" {
		return "token"
	}
	return strings.TrimSuffix(notInDisplayNames.ReplaceAllString("token-"+name, "-"), "-")
}

// fullNameOf returns the display name with the letters that displayNameOf replaces, or "" if there are
// none. It keeps the prefix, so that no holder can name a token like one of a login.
func fullNameOf(rq *request.Context, name string) string {
	isLost := func(r rune) bool { return r > unicode.MaxASCII && unicode.In(r, unicode.L, unicode.M, unicode.N) }
	if !strings.ContainsFunc(name, isLost) || !rq.Node.SupportsVersion(fsm.FullNameVersion) {
		return ""
	}
	return "token-" + strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '-'
		}
		return r
	}, strings.TrimSpace(name))
}

// maxNameWords bounds the look-ups of withoutLiveToken.
const maxNameWords = 8

// keyLike matches a generated token without the punctuation around it.
var keyLike = lazyregexp.New(`\w[\w.-]*[\w-]`)

// withoutLiveToken returns name, or "" if one of its words is a token that audit devices would not
// recognize in a display name.
func withoutLiveToken(rq *request.Context, name string) string {
	if len(name) < request.MinKeyLength || !notInDisplayNames.MatchString(name) {
		return name
	}
	words := slices.Concat(strings.Fields(name), keyLike.FindAllString(name, -1))
	words = slices.DeleteFunc(words, func(word string) bool { return len(word) < request.MinKeyLength })
	slices.SortStableFunc(words, func(a, b string) int { return len(b) - len(a) }) // keys are long
	for _, word := range words[:min(len(words), maxNameWords)] {
		if rq.Tokens().IsLive(word) {
			rq.Warn("the display name has the value of a token, and was left out")
			return ""
		}
	}
	return name
}

// applyNames sets metadata, display name and custom ID. A custom ID requires sudo.
func (d *tokenDraft) applyNames() error {
	rq, rec := d.rq, &d.rec
	if meta := rq.Fields.Pairs("meta"); len(meta) > 0 {
		rec.Meta = meta
	}
	name := withoutLiveToken(rq, rq.Fields.Text("display_name"))
	rec.DisplayName, rec.FullName = displayNameOf(name), fullNameOf(rq, name)
	d.id = token.ID(rq.Fields.Text("id"))
	if d.id != "" && !rq.Auth.Decision.Sudo {
		return apierror.BadRequest("root or sudo privileges required to specify token id")
	}
	return nil
}

// chooseParent decides whether the token is an orphan, and sets its bound CIDRs. These come from
// the role; without a role, a child inherits those of its parent.
func (d *tokenDraft) chooseParent() error {
	rq, rec := d.rq, &d.rec
	orphan := d.orphan
	switch {
	case d.role != nil:
		orphan = d.role.Orphan
		rec.BoundCIDRs = d.role.cidrs()
	case rq.Fields.Boolean("no_parent"):
		if !rq.Auth.Decision.Sudo {
			return apierror.BadRequest("root or sudo privileges required to create orphan token")
		}
		orphan = true
	}
	if orphan {
		rec.Parent = token.Hash{}
	} else if d.role == nil {
		rec.BoundCIDRs = rq.Caller.BoundCIDRs
	}
	return nil
}

// checkDepth refuses a child that would have more than request.MaxDepth ancestors. Apply need not
// check again, because the depth of a token never grows.
func (d *tokenDraft) checkDepth() error {
	rq := d.rq
	if d.rec.Orphan() || rq.Caller.Orphan() || rq.Auth.Decision.Sudo {
		return nil
	}
	var depth int
	rq.Scope().View(func(v fsm.ScopeView) { depth = rq.CallerView(v).Tokens().Depth(rq.Caller.Hash, request.MaxDepth) })
	if depth == request.MaxDepth {
		return apierror.BadRequest("a token can have at most %d ancestors: create the child with a token higher up "+
			"in the tree, or renew a token instead of replacing it with a child", request.MaxDepth)
	}
	return nil
}

// assignID generates the ID or validates the custom one, and generates the accessor.
func (d *tokenDraft) assignID() error {
	var err error
	switch chosen := string(d.id); {
	case chosen == "":
		if d.id, err = newTokenID(d.rq, d.role.keyPrefix()); err != nil {
			return err
		}
		d.rec.Hint = d.id.Hint()
	case strings.HasPrefix(chosen, token.ServicePrefix):
		return apierror.BadRequest("custom token ID cannot have the '%s' prefix", token.ServicePrefix)
	case strings.HasPrefix(chosen, "s."):
		return apierror.BadRequest("custom token ID cannot have the 's.' prefix")
	case strings.Contains(chosen, "."):
		return apierror.BadRequest("custom token ID cannot have a '.' in the value")
	case d.rq.KeyResolver().IsMistyped(d.id):
		return apierror.BadRequest("custom token ID cannot have the prefix and the length of the API keys of a role")
	default:
		d.rq.Warn("Supplying a custom ID for the token uses the weaker SHA1 hashing instead of the more secure " +
			"SHA2-256 HMAC for token obfuscation. SHA1 hashed tokens on the wire leads to less secure lookups.")
	}
	d.rec.Hash = d.rq.KeyResolver().KeyHash(d.id)
	d.rec.Accessor, err = token.NewAccessor(d.rq.Node.Rand)
	return err
}

// newTokenID returns a random token ID, or a reproducible one under an Idempotency-Key.
func newTokenID(rq *request.Context, prefix token.KeyPrefix) (token.ID, error) {
	if rq.Idempotency != nil {
		return rq.Idempotency.NewTokenID(prefix)
	}
	return prefix.NewID(rq.Node.Rand)
}
