package explorer

import (
	"fmt"
	"strings"
	"time"
)

// rights is a set of things that a token may do. Each stands for fixed patterns, and a pattern that
// denies is never less specific than one that grants, so the model needs no rules of priority.
type rights uint64

const (
	readShop rights = 1 << iota
	readPayroll
	readAdmin
	readTenantA
	readTenantB
	useSecrets
	useProdSecrets // comes with useSecrets, and can be denied separately
	useFolderRoutes
	createChild
	createWithSudo
	createOrphan
	useRoles
	useMenuRole // only for the policy reader, by a constraint on the field policies
	rotateSelf
	rotateAny
	manageOwn
	reachEntity // lets the login of a machine act on all tokens of its entity
	wrapValues
	signIdentity
	changePassword
	followEvents
	introspectOthers
	encrypt
	decrypt
	issueCertificates
	signRequests
	revokeCertificates
	signSSHKeys
	revokeSSHCertificates
	manageCustomers
	endPreviousKeys
	usePlugin
	askForAccess
	approveAccess

	allRights   = approveAccess<<1 - 1
	readTenants = readTenantA | readTenantB
)

// rightRule is the form of a right in policies and inline rules.
type rightRule struct {
	right        rights
	name         string
	capabilities string // empty if the right needs no grant of its own
	patterns     []string
}

const allCapabilities = "create,read,update,delete,list"

var rightRules = []rightRule{
	{readShop, "shop", "read", []string{"app/shop/*"}},
	{readPayroll, "payroll", "read", []string{"app/payroll/*"}},
	{readAdmin, "admin", "read", []string{"app/admin/*"}},
	{readTenantA, "tenant-a", "read", []string{"app/tenant/a/*"}},
	{readTenantB, "tenant-b", "read", []string{"app/tenant/b/*"}},
	{useSecrets, "secrets", allCapabilities, []string{"secret/*"}},
	{useProdSecrets, "prod-secrets", "", []string{"secret/data/shop/prod/*", "secret/metadata/shop/prod/*"}},
	{useFolderRoutes, "folder-routes", "", []string{"sys/grove/kv/*"}},
	{createChild, "create", "update", []string{"auth/token/create"}},
	{createWithSudo, "create-with-sudo", "update,sudo", []string{"auth/token/create"}},
	{createOrphan, "create-orphan", "update", []string{"auth/token/create-orphan"}},
	{useRoles, "roles", "update", []string{"auth/token/create/role-*"}},
	{useMenuRole, "menu-role", "update", []string{"auth/token/create/menu"}},
	{rotateSelf, "rotate-self", "update", []string{"sys/grove/keys/rotate-self"}},
	{rotateAny, "rotate-any", "update,sudo", []string{"sys/grove/keys/rotate"}},
	{manageOwn, "own-tokens", allCapabilities, []string{"sys/grove/own/*"}},
	{reachEntity, "entity-tokens", "read", []string{"sys/grove/own/entity"}},
	{wrapValues, "wrap", "update", []string{"sys/wrapping/*"}},
	{signIdentity, "sign", "read", []string{"identity/oidc/token/*"}},
	{changePassword, "password", "update", []string{"auth/userpass/users/amy/password"}},
	{followEvents, "events", "read,sudo", []string{"sys/grove/events"}},
	{introspectOthers, "introspect", "update", []string{"sys/grove/oauth2/introspect"}},
	{encrypt, "encrypt", "update", []string{"transit/encrypt/*"}},
	{decrypt, "decrypt", "update", []string{"transit/decrypt/*"}},
	{issueCertificates, "pki-issue", "update", []string{"pki/issue/*"}},
	{signRequests, "pki-sign", "update", []string{"pki/sign/*"}},
	{revokeCertificates, "pki-revoke", "update", []string{"pki/revoke"}},
	{signSSHKeys, "ssh-sign", "update", []string{"ssh/sign/*"}},
	{revokeSSHCertificates, "ssh-revoke", "update", []string{"ssh/revoke"}},
	{manageCustomers, "customers", "update,sudo", []string{"sys/grove/customer*"}},
	{endPreviousKeys, "end-previous", "update,sudo", []string{"sys/grove/keys/revoke-previous"}},
	{usePlugin, "plugin", allCapabilities, []string{pluginMount + "/*"}},
	{askForAccess, "ask", "update", []string{askPath}},
	{approveAccess, "approve", "update", []string{approvePath}},
}

func (r rights) has(wanted rights) bool { return r&wanted == wanted }

// withImplied adds the rights that a grant of r includes.
func (r rights) withImplied() rights {
	if r.has(useSecrets) {
		r |= useProdSecrets
	}
	if r.has(createWithSudo) {
		r |= createChild
	}
	return r | useFolderRoutes
}

func (r rights) rules() (rules []rightRule) {
	for _, rule := range rightRules {
		if r.has(rule.right) {
			rules = append(rules, rule)
		}
	}
	return rules
}

func (r rights) String() string {
	var names []string
	for _, rule := range r.rules() {
		names = append(names, rule.name)
	}
	return "[" + strings.Join(names, " ") + "]"
}

// allowRules returns r as the field allow of a creation.
func (r rights) allowRules() (rules []string) {
	for _, rule := range r.rules() {
		if rule.capabilities != "" {
			rules = append(rules, rule.capabilities+":"+rule.patterns[0])
		}
	}
	return rules
}

// patterns returns r as the field deny of a creation.
func (r rights) patterns() (patterns []string) {
	for _, rule := range r.rules() {
		patterns = append(patterns, rule.patterns...)
	}
	return patterns
}

// policy is the meaning of a policy.
type policy struct {
	grants, denies rights
	end            time.Time // zero unless it is temporary
}

// templates replaces the paths that depend on the token's login.
var templates = strings.NewReplacer(
	"app/tenant/a/", "app/tenant/{{identity.entity.aliases.approle.metadata.tenant}}/",
	"app/tenant/b/", "app/tenant/{{identity.entity.aliases.approle.metadata.tenant}}/",
	"users/amy/", "users/{{identity.entity.aliases.userpass.name}}/",
)

const menuConstraint = `
  required_parameters = ["policies"]
  allowed_parameters = { "policies" = ["reader"], "*" = [] }`

// text returns the policy in HCL.
func (p policy) text() string {
	var b strings.Builder
	write := func(pattern, capabilities, constraint string) {
		list := strings.ReplaceAll(capabilities, ",", `", "`)
		fmt.Fprintf(&b, "path %q {\n  capabilities = [\"%s\"]%s\n}\n", pattern, list, constraint)
	}
	for _, rule := range p.grants.rules() {
		switch {
		case rule.right == useMenuRole:
			write(rule.patterns[0], rule.capabilities, menuConstraint)
		case rule.capabilities != "":
			write(templates.Replace(rule.patterns[0]), rule.capabilities, "")
		}
	}
	for _, pattern := range p.denies.patterns() {
		write(pattern, "deny", "")
	}
	return b.String()
}
