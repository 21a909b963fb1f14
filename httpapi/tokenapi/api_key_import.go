package tokenapi

import (
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var importFeature = request.Feature{Name: "the import of keys", Since: fsm.ImportVersion}

// importPath precedes the name of the role in the route of an import.
const importPath = "sys/grove/key-import"

// maxImportBytes bounds the names and metadata of one request, and with them its log entry.
const maxImportBytes = 1 << 20

// importFields lacks "keys", a list of objects that readKeys takes from the body.
var importFields = engine.Fields{
	"policies": engine.Strings, "no_default_policy": engine.Boolean, "ttl": engine.Text,
	"dry_run": engine.Boolean, "revive": engine.Boolean,
}

func importRoute() request.Route {
	return request.Route{
		Path: importPath + "/" + roleNameVar, Entrance: request.BySudo, PlainFields: []string{"policies", "ttl"},
		Ops: request.Ops{
			acl.Update: request.Write(importFields, importKeys).Needs(importFeature).WithDefaults(creationDefaults),
		},
	}
}

// keyImport is one request of an import.
type keyImport struct {
	rq       *request.Context
	template *tokenDraft
	longest  time.Duration // the lifetime that the role allows
	revive   bool
	strict   bool     // fsm.SwitchAPIKeys is on
	rules    *acl.ACL // the caller's ACL; nil if the import needs no right to create tokens

	results []wire.ImportResult
	keys    []fsm.ImportedKey // those that the local replica would import
	rows    []int             // the index in results of each of them

	customers map[token.BudgetID]string // the names that the keys have used so far

	aliasGlobs []string // the allowed_entity_aliases with a star
	matching   engine.MatchBudget
}

func importKeys(rq *request.Context) (*wire.Response, error) {
	if err := checkImportRequest(rq); err != nil {
		return nil, err
	}
	im := &keyImport{rq: rq, revive: rq.Fields.Boolean("revive"), strict: rq.Node.Enforces(fsm.SwitchAPIKeys)}
	for _, step := range []func() error{im.draftTemplate, im.readKeys, im.propose} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	rec := &im.template.rec
	return &wire.Response{Data: &wire.Import{
		DryRun: rq.Fields.Boolean("dry_run"), Policies: wire.OrEmpty(rec.Policies), Results: im.results,
		DefaultExpiry: rq.Clock().Time(rq.State.Now.Add(rec.TTL)).Truncate(time.Second),
	}}, nil
}

func checkImportRequest(rq *request.Context) error {
	rq.Idempotency = nil // repeating an import is safe, and its response is too large to be stored
	rq.IgnoredFields = slices.DeleteFunc(rq.IgnoredFields, func(name string) bool {
		return name == "keys"
	})
	switch unknown := rq.IgnoredFields; {
	case !rq.State.BarrierPassed:
		return apierror.ErrStale // the local replica decides which keys exist
	case rq.Input.WrapTTL > 0:
		return apierror.BadRequest(
			"header X-Vault-Wrap-TTL: the response of an import has no secret and cannot be wrapped")
	case len(unknown) > 0:
		return apierror.BadRequest("unknown field %.16q: want keys, policies, no_default_policy, ttl, "+
			"dry_run or revive", unknown[0])
	}
	return nil
}

// draftTemplate builds the token that auth/token/create/ROLE would make. Unless the request has a
// TTL, it gets the longest one: keys of other systems often never expire.
func (im *keyImport) draftTemplate() error {
	rq, name := im.rq, im.rq.Fields.Text("role_name")
	ro, ok := findRole(rq, name)
	switch {
	case !ok:
		return apierror.BadRequest("unknown role %s", name)
	case !ro.Orphan:
		return apierror.BadRequest("the role %s needs orphan=true: "+
			"otherwise all imported keys would end with your token", name)
	case ro.TokenBindCertificate:
		return apierror.BadRequest("the role %s has token_bind_certificate, which would bind all imported keys "+
			"to your certificate: use another role", name)
	case len(ro.AllowedPolicies) == 0 && len(rq.Fields.Strings("policies")) == 0:
		return apierror.BadRequest("the role %s has no allowed_policies, so name the policies of the keys: "+
			"otherwise they would get yours", name)
	}
	if err := im.authorizeCreation(); err != nil {
		return err
	}
	d, err := draftToken(rq, createPath+"/"+name, ro, false)
	switch {
	case err != nil:
		return err
	case d.rec.Type == token.Batch:
		return apierror.BadRequest("the role %s makes batch tokens, which are not stored: "+
			"set its token_type to service", name)
	case d.rec.HasPolicy(policy.Root):
		return apierror.BadRequest("an imported key cannot have the policy root")
	}
	_, maxTTL := ro.ttls(rq)
	longest, _ := fsm.TTLRules{TTL: fsm.MaxLife, Period: d.period, ExplicitMax: d.explicitMax, Max: maxTTL}.Bounded().
		Resolve(rq.State.Now)
	im.template = d
	im.longest = longest.TTL
	if rq.Fields.Text("ttl") == "" {
		d.rec.TTL = longest.TTL
	}
	d.addPolicyWarnings(d.missingPolicies())
	return nil
}

// readKeys gives each key the result that the local replica expects.
func (im *keyImport) readKeys() error {
	list, ok := im.rq.Input.Data["keys"].([]any)
	if !ok || len(list) > fsm.MaxImportedKeys {
		return apierror.BadRequest("field keys: want a list of at most %d objects", fsm.MaxImportedKeys)
	}
	im.results, im.customers = make([]wire.ImportResult, len(list)), map[token.BudgetID]string{}
	im.matching.Unlimited = im.rq.InRoot()
	im.aliasGlobs = slices.DeleteFunc(slices.Clone(im.template.role.AllowedEntityAliases), func(alias string) bool {
		return !strings.Contains(alias, "*")
	})
	size, seen := 0, make(map[token.Hash]bool, len(list))
	for i, item := range list {
		key, err := im.readKey(item)
		if err == nil && seen[key.Hash] {
			err = errRepeatedKey
		}
		if err != nil {
			im.results[i] = wire.ImportResult{Status: wire.ImportInvalid, Error: err.Error()}
			continue
		}
		seen[key.Hash] = true
		size += len(key.DisplayName) + len(key.FullName) + pairsSize(key.Meta)
		if size > maxImportBytes {
			return apierror.BadRequest("field keys: the names and metadata have more than %d bytes: "+
				"send fewer keys at once", maxImportBytes)
		}
		im.results[i] = im.preview(&key)
		if im.results[i].Status == wire.ImportNew {
			im.keys, im.rows = append(im.keys, key), append(im.rows, i)
		}
	}
	return nil
}

var importStatuses = map[fsm.ImportOutcome]wire.ImportStatus{
	fsm.KeyImported: wire.ImportNew, fsm.KeyExists: wire.ImportExisting, fsm.KeyEnded: wire.ImportEnded,
	fsm.KeyExpired: wire.ImportExpired,
}

func (im *keyImport) preview(key *fsm.ImportedKey) (r wire.ImportResult) {
	im.rq.Scope().View(func(v fsm.ScopeView) {
		outcome, accessor := v.PreviewImport(key, im.revive, im.rq.State.Now)
		r = wire.ImportResult{Status: importStatuses[outcome], Accessor: accessor}
	})
	return r
}

// propose imports the new keys, and replaces their expected results by the real ones.
func (im *keyImport) propose() (err error) {
	if len(im.keys) == 0 || im.rq.Fields.Boolean("dry_run") {
		return nil
	}
	if err := im.countRates(); err != nil {
		return err
	}
	for i := range im.keys {
		if im.keys[i].Accessor, err = token.NewAccessor(im.rq.Node.Rand); err != nil {
			return err
		}
	}
	r, err := im.rq.Propose(&fsm.ImportKeys{Template: *im.template.command(), Keys: im.keys, Revive: im.revive})
	if err != nil {
		return err
	}
	outcomes := r.ImportOutcomes()
	for i, row := range im.rows {
		switch {
		case i >= len(outcomes):
			im.results[row].Status = wire.ImportDeferred
		case outcomes[i] == fsm.KeyImported:
			im.results[row].Accessor = im.keys[i].Accessor
		default: // a concurrent request has imported it
			im.results[row].Status = importStatuses[outcomes[i]]
		}
	}
	return nil
}
