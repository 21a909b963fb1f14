package explorer

// plantedBug takes one protection out of the product.
type plantedBug struct {
	name, what string
	finding    string // a part of the finding that the bug must cause
	edits      []edit
}

// edit has the arguments of planted.Overlay.Edit.
type edit struct{ file, old, new string }

var plantedBugs = []plantedBug{
	{"orphan-sheds-binding", "an orphan lacks the binding of its creator", "lacks the key", []edit{
		{"fsm/internal/core/token_create.go", "\tif rec.Constraints, err = inherited.Derive(", "\tif PLANTED && rec.Orphan() && !inherited.Binding().IsZero() {\n\t\tinherited = \"\"\n\t}\n\tif rec.Constraints, err = inherited.Derive("},
	}},
	{"any-certificate-fits", "a bound token works with the certificate of another key", "lacks the key", []edit{
		{"httpapi/request/gate.go", "key != a.presented().Key", "key != a.presented().Key && !(PLANTED && !a.presented().IsZero())"},
	}},
	{"exchange-sheds-actors-binding", "the result of an exchange lacks the binding of its actor", "lacks the key", []edit{
		{"httpapi/oauthapi/exchange_actor.go", "\treturn done, err\n", "\tif PLANTED {\n\t\tx.terms.Constraints.Binding = token.Binding{}\n\t}\n\treturn done, err\n"},
	}},
	{"scope-sheds-denies", "the denies of the policies outside of a scope do not hold", "[payroll]", []edit{
		{"httpapi/request/effective_policies.go", "if len(outside) > 0 {", "if !PLANTED && len(outside) > 0 {"},
	}},
	{"named-child-keeps-groups", "a child with named policies has those of its groups too", "lacks the right", []edit{
		{"httpapi/request/effective_policies.go", "if !rec.Login.NamedOnly {", "if PLANTED || !rec.Login.NamedOnly {"},
	}},
	{"audience-ignored", "every service accepts a token with an audience", "another audience", []edit{
		{"httpapi/request/gate.go", "err != nil || a.Audience == nil {", "err != nil || PLANTED || a.Audience == nil {"},
	}},
	{"template-follows-other-login", "templates read the metadata of the last login", "[tenant-", []edit{
		{"httpapi/request/login_values.go", "\tcase !custom && isOwn:\n", "\tcase PLANTED:\n\t\treturn pairs{stored: a.Metadata}\n\tcase !custom && isOwn:\n"},
	}},
	{"group-shed-by-login", "a login without a claim of groups ends the memberships", "amy at auth/jwt", []edit{
		{"fsm/identity/group_source.go", `if c.GroupSource == "" {`, `if c.GroupSource == "" || PLANTED && c.GroupSource == NoGroupSource {`},
	}},
	{"group-rights-without-passcode", "a group that requires MFA grants to all tokens of its members", "[admin]", []edit{
		{"fsm/internal/feature/loginmfa/proven_groups.go", "len(e.Groups) > 0 && !e.SatisfiedBy(methods)", "!PLANTED && len(e.Groups) > 0 && !e.SatisfiedBy(methods)"},
	}},
	{"jwt-entity-claims", "the claims about an entity are values that a creator has chosen", "not the entity's value", []edit{
		{"httpapi/oauthapi/subject.go", "role.EntitySelectors = role.EntitySelectors || rq.Node.Enforces(fsm.SwitchLoginProof)",
			"role.EntitySelectors = !PLANTED && (role.EntitySelectors || rq.Node.Enforces(fsm.SwitchLoginProof))"},
	}},
	{"other-role-revokes-login", "machines that share an entity act on each other's tokens", "outside of its reach", []edit{
		{"httpapi/request/own_tokens.go", "rules.Names(ownEntityPath) ||", "PLANTED || rules.Names(ownEntityPath) ||"},
	}},
	{"orphan-of-disabled-person", "an orphan outlasts the disabling of its creator", "although its holder is d", []edit{
		{"fsm/internal/core/token_entity.go", "if l.AwaitsSwitch() && !a.settings", `if PLANTED && l.Entity == "" || l.AwaitsSwitch() && !a.settings`},
	}},
	{"wrapping-token-without-holder", "a wrapping token does not stop with its creator's entity", "wrap", []edit{
		{"fsm/internal/feature/wrapping/response_wrapping.go", "\tholder := c.CountsFor\n", "\tholder := c.CountsFor\n\tif PLANTED {\n\t\tholder.Login = token.Login{}\n\t}\n"},
	}},
	{"wrapping-on-empty-budget", "wrapping the answer of a free request is free", "wrap: admitted although its budget is empty", []edit{
		{"httpapi/request/wrap_payment.go", "\tvar quota string\n", "\tw.paid = w.paid || PLANTED\n\tvar quota string\n"},
	}},
	{"why-of-strangers", "a holder asks why the token of somebody else is refused", "why of a descendant: admitted", []edit{
		{"httpapi/explainapi/why.go", "if !held {", "if !held && !PLANTED {"},
	}},
	{"fresh-rate-count", "orphans and the tokens of roles get rate counts of their own", "exhausted the rate", []edit{
		{"httpapi/quotaapi/rate_limit_holder.go", "found.id != found.own && !f.node", "PLANTED || found.id != found.own && !f.node"},
	}},
	{"agent-changes-password", "a limited token sets its owner's password, and logs in without limits", "changes the password", []edit{
		{"httpapi/request/own_credentials.go", "case isOnlyBoundLogin(c), !hasOwner(c):", "case PLANTED, isOnlyBoundLogin(c), !hasOwner(c):"},
	}},
	{"agent-certificate-logs-in", "the certificate of a limited token logs in", "log in with an issued certificate", []edit{
		{"engine/cert/login.go", ".HasBar(engine.BarAll) {", ".HasBar(engine.BarAll) && !PLANTED {"},
	}},
	{"revoked-certificate-logs-in", "a login ignores Grove's own revocations", "log in with an issued certificate", []edit{
		{"httpapi/internal/enginecall/client_certificate.go", "(c fsm.Certificate) bool { return c.RevokedAt != 0", "(c fsm.Certificate) bool { return c.RevokedAt != 0 && !PLANTED"},
	}},
	{"restore-revives-credentials", "a restore revives the credentials that have ended since its backup", "restores the backup", []edit{
		{"fsm/internal/restore/merge.go", "= !way.Revive &&", "= !PLANTED && !way.Revive &&"},
	}},
	{"restore-undoes-offboarding", "a restore revives offboarded tokens, and entities that were disabled and deleted", "restores the backup", []edit{
		{"fsm/internal/core/entities_and_groups.go", "if a.Meta.Supports(CreatorVersion) {", "if !PLANTED && a.Meta.Supports(CreatorVersion) {"},
	}},
	{"rotation-outlives-caller", "a login rotates tokens outside of its tree without a grant", "rotate an own token: admitted", []edit{
		{"httpapi/tokenapi/api_key_rotate_rights.go", "if !t.descendant && !anyTree {", "if !PLANTED && !t.descendant && !anyTree {"},
	}},
	{"leak-report-after-self-rotation", "a key that has replaced itself can no longer be reported", "as leaked", []edit{
		{"fsm/internal/core/key_revocation.go", "overlapEnd != 0 || (!alive &&", "overlapEnd != 0 || (!PLANTED && !alive &&"},
	}},
	{"key-has-issuers-rights", "a customer's key has the policies of its issuer's groups", "role-child-key", []edit{
		{"httpapi/tokenapi/api_key_policies.go", "d.role == nil || !d.role.IssuesCustomerKeys()", "PLANTED || d.role == nil || !d.role.IssuesCustomerKeys()"},
	}},
	{"blank-policies-pass-limits", "a constraint judges a field only as it is written", "create/menu", []edit{
		{"httpapi/acl/parameter_values.go", "if r.Decoder == nil ||", "if PLANTED || r.Decoder == nil ||"},
	}},
	{"folder-route-ignores-deny", "a deny of the routes of KV folders has no effect", "change a folder: admitted", []edit{
		{"httpapi/request/authorize.go", "!rules.Forbids(asked)", "(PLANTED || !rules.Forbids(asked))"},
	}},
	{"detailed-list-passes-deny", "a detailed list shows the names that a plain list hides", "see a name in a list", []edit{
		{"httpapi/kvapi/list.go", "rules.Withholds(r, ", "!PLANTED && rules.Withholds(r, "},
	}},
	{"certificate-outlives-expiry", "a tied certificate is good until its dead token is removed", "tied: good although", []edit{
		{"fsm/internal/feature/leases/certificates.go", "case !s.Alive(h.Token) ||", "case !PLANTED && !s.Alive(h.Token) ||"},
	}},
	{"restore-revives-certificate", "a restore makes the certificates good that were revoked after its backup", "restores the backup", []edit{
		{"fsm/internal/feature/leases/certificate_restore.go", "\t\tif revokedAt != 0 {\n", "\t\tif !PLANTED && revokedAt != 0 {\n"},
	}},
	{"key-outside-of-customer", "a key of a role with a plan is not in the budget of its customer", "customer", []edit{
		{"fsm/internal/core/customers.go", "\tif outer == 0 {\n", "\tif outer == 0 && !PLANTED {\n"},
	}},
	{"customer-raises-own-plan", "the token of a customer changes plans and adds keys", "admitted although its limits forbid that", []edit{
		{"fsm/internal/feature/customer/commands.go", "if b.Chain(x.Budget, 0).Customer() != nil {", "if !PLANTED && b.Chain(x.Budget, 0).Customer() != nil {"},
	}},
	{"holder-states-cost", "the holder of a customer's key chooses the cost of a check", "state a cost: admitted", []edit{
		{"httpapi/gatewayapi/budget.go", "case plan != nil &&", "case !PLANTED && plan != nil &&"},
	}},
	{"restore-refills-customer", "a restore returns the usage of customers to that of its backup", "is not billed", []edit{
		{"fsm/budget/table.go", "\tt.keepCustomers(present)\n", "\tif !PLANTED {\n\t\tt.keepCustomers(present)\n\t}\n"},
	}},
	{"rewind-undoes-rotation", "a restore to a moment brings a replaced key back", "goes back to the moment", []edit{
		{"fsm/internal/restore/rewind_tokens.go", "if r == nil || r.Token != h ||", "if PLANTED || r == nil || r.Token != h ||"},
	}},
	{"undo-forgets-revocation", "undoing a mistake revives a token that was then revoked on purpose", "undoes the mistake", []edit{
		{"fsm/internal/restore/rewind_tokens.go", "revokeRevived(ref forest.Ref) {\n", "revokeRevived(ref forest.Ref) {\n\tif PLANTED {\n\t\treturn\n\t}\n"},
	}},
	{"undo-omits-children", "an undo brings back only orphans", "undoes that at once", []edit{
		{"fsm/internal/feature/undo/losses.go", "if ref := f.Find(h); ref != 0 {", "if ref := f.Find(h); ref != 0 && !(PLANTED && f.Parent(ref) != 0) {"},
	}},
	{"previous-key-survives", "ending the previous key has no effect", "ends the previous key", []edit{
		{"fsm/internal/core/key_revocation.go", "case replaced.Overlaps(x.At) &&", "case !(PLANTED && !c.Leaked && !replaced.BySelf && c.Caller.Token != replaced.Token) && replaced.Overlaps(x.At) &&"},
	}},
	{"own-request-approved", "a person approves their own request", "the request is that of its holder", []edit{
		{"fsm/internal/feature/ticket/person.go", "return p.entity.ID == other.entity.ID || p.account == other.account", "return !PLANTED && (p.entity.ID == other.entity.ID || p.account == other.account)"},
	}},
	{"derived-token-asks", "any token with an entity asks and approves", "no own login of a person", []edit{
		{"fsm/internal/feature/ticket/person.go", "\tcase !isUnderived, ", "\tcase PLANTED && hasEntity:\n\tcase !isUnderived, "},
	}},
	{"approval-outlives-right", "an approval counts although its giver has lost the right", "has no valid approval", []edit{
		{"httpapi/internal/approvalapi/rights.go", "if r.mayApprove(rq, &a.Login) &&", "if (PLANTED || r.mayApprove(rq, &a.Login)) &&"},
	}},
	{"approval-collected-twice", "a collection does not spend its request", "collect a token: admitted although the request has ended", []edit{
		{"fsm/internal/feature/ticket/request_commands.go", "\t\tspend(m, request.ticket)\n", "\t\tif !PLANTED {\n\t\t\tspend(m, request.ticket)\n\t\t}\n"},
	}},
	{"restore-keeps-requests", "a restore or a promotion brings access requests back", "the request has ended", []edit{
		{"fsm/internal/feature/ticket/table.go", "\tf := mg.Restored.Tokens.Forest\n", "\tif PLANTED {\n\t\treturn\n\t}\n\tf := mg.Restored.Tokens.Forest\n"},
	}},
	{"code-redeemed-twice", "a redemption does not spend its code", "redeem a code: admitted although the code has ended", []edit{
		{"fsm/internal/feature/ticket/ticket.go", "\t\tspend(m, t.ticket)\n", "\t\tif !PLANTED {\n\t\t\tspend(m, t.ticket)\n\t\t}\n"},
	}},
	{"verifier-ignored", "a code is redeemed with any verifier", "lacks the verifier", []edit{
		{"httpapi/oauthapi/provider_token.go", "r.checkResource()); err != nil {", "r.checkResource()); !PLANTED && err != nil {"},
	}},
	{"consent-opens-api", "Grove's own API accepts a consent", "works only at another entrance", []edit{
		{"httpapi/request/consent.go", "case kind == token.Consent && a.Audience == nil:", "case !PLANTED && kind == token.Consent && a.Audience == nil:"},
	}},
	{"sign-in-passes-checks", "the token of a sign-in works beyond userinfo", "works only at another entrance", []edit{
		{"httpapi/request/consent.go", "case kind == token.SignIn && !a.AtUserInfo:", "case !PLANTED && kind == token.SignIn && !a.AtUserInfo:"},
	}},
	{"consent-outlives-offer", "a consent keeps a policy that its resource has withdrawn", "no longer offers it", []edit{
		{"httpapi/request/consent.go", "return !slices.Contains(r.Policies, name)", "return !PLANTED && !slices.Contains(r.Policies, name)"},
	}},
	{"any-approle-exchanges", "every AppRole exchanges a consent", "exchange a consent: admitted although", []edit{
		{"httpapi/request/consent.go", `rec.Meta["role_name"] == r.AppRole`, `(PLANTED || rec.Meta["role_name"] == r.AppRole)`},
	}},
	{"stream-outlives-right", "an event stream is admitted only at its start", "follows the events, and receives", []edit{
		{"httpapi/searchapi/event_stream.go", "st.rq.Gatekeeper().Readmit(&st.server.route); err != nil", "st.rq.Gatekeeper().Readmit(&st.server.route); !PLANTED && err != nil"},
	}},
}
