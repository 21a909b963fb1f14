package explorer

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"testing"
	"time"

	jose "github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/testservices"
	"github.com/tokengrove/grove/test/totptest"
)

// object is a JSON object.
type object = apitest.Obj

const (
	root = apitest.RootID

	insideAddress, insideBlock = "192.0.2.1", "192.0.2.0/24"
	outsideAddress             = "198.51.100.7"

	loginTTL, loginMaxTTL = time.Hour, 4 * time.Hour
	systemMaxTTL          = 768 * time.Hour
	// proofLifetime is the validity of certificates and JWTs. It covers all scripts of one node.
	proofLifetime = 20 * 365 * 24 * time.Hour

	// Each holder may ask for meteredPath this often. No script lasts as long as the interval.
	meteredPath, rateLimit, rateInterval = "app/shop/metered/1", 3, 7 * 24 * time.Hour

	secretValue = "the-secret-value"
	// The names of secrets. No other answer contains the last segment of prodSecret.
	teamSecret, prodSecret = "shop/team/a", "shop/prod/restricted"
)

const staffRights = readShop | readPayroll | useSecrets | createChild | createOrphan | useRoles | rotateSelf |
	signIdentity | changePassword | introspectOthers | usePlugin | askForAccess | approveAccess |
	encrypt | decrypt | issueCertificates | signRequests | revokeCertificates | signSSHKeys | revokeSSHCertificates

var initialPolicies = map[string]policy{
	"default":    {grants: manageOwn | wrapValues}, // as a new cluster has it
	"staff":      {grants: staffRights},
	"reader":     {grants: readShop},
	"guarded":    {denies: useProdSecrets},
	"no-folders": {denies: useFolderRoutes},
	"tenant":     {grants: readTenants},
	"issuer":     {grants: useMenuRole | useRoles},
	"operator":   {grants: createWithSudo | rotateAny | followEvents | reachEntity | manageCustomers | endPreviousKeys},
	"customer":   {grants: readShop | rotateSelf | createChild | encrypt | issueCertificates | signSSHKeys},
	"reseller":   {grants: manageCustomers}, // it must have no effect in the key of a customer
	"admin":      {grants: readAdmin | followEvents},
	"contractor": {denies: readPayroll},
	"auditor":    {grants: readPayroll | useSecrets},
	offerPolicy:  {grants: readAdmin | readPayroll | useSecrets | createOrphan},
}

// groups is a set of groups. Each group has a subgroup for every source of members.
type groups uint8

const (
	admins groups = 1 << iota // requires MFA
	contractors
	auditors
)

var groupDefinitions = []struct {
	group        groups
	name, policy string
}{{admins, "admins", "admin"}, {contractors, "contractors", "contractor"}, {auditors, "auditors", "auditor"}}

// internalGroups is the source of the members that the administrator adds.
const internalGroups = "internal"

var groupSources = []string{"jwt", "ldap", "github", internalGroups}

func (g groups) names() []string {
	names := []string{}
	for _, d := range groupDefinitions {
		if g&d.group != 0 {
			names = append(names, d.name)
		}
	}
	return names
}

// account is one way to log in.
type account struct {
	method, mount, role, alias string
	holder                     string // the name of its first entity
	policies                   []string
	person                     bool
	reportsGroups              bool
	tenant                     rights // the path that its alias metadata names
	batch, bindsTokens         bool
}

var accounts = []*account{
	{
		method: "userpass", mount: "userpass", alias: "amy", holder: "amy", person: true,
		policies: []string{"staff", "guarded"},
	},
	{
		method: "jwt", mount: "jwt", role: "full", alias: "amy", holder: "amy", reportsGroups: true,
		policies: []string{"staff"},
	},
	{method: "jwt", mount: "jwt", role: "basic", alias: "amy", holder: "amy", policies: []string{"customer", "issuer"}},
	{method: "jwt", mount: "jwt", role: "teams", alias: "amy", holder: "amy", policies: []string{"staff"}},
	{
		method: "ldap", mount: "ldap", alias: "amy", holder: "amy", person: true, reportsGroups: true,
		policies: []string{"staff", "no-folders"},
	},
	{
		method: "github", mount: "github", alias: "bob", holder: "bob", person: true, reportsGroups: true,
		policies: []string{"staff", "operator"},
	},
	{
		method: "approle", mount: "approle", role: "a", alias: "fleet", holder: "fleet",
		tenant: readTenantA, policies: []string{"staff", "tenant"},
	},
	{
		method: "approle", mount: "approle", role: "b", alias: "fleet", holder: "fleet",
		tenant: readTenantB, policies: []string{"staff", "tenant"},
	},
	{
		method: "oauth2", mount: "approle", role: "b", alias: "fleet", holder: "fleet", tenant: readTenantB,
		policies: []string{"staff", "tenant"},
	},
	{
		method: "jwt", mount: "ci", role: "deploy", alias: "shop", holder: "project",
		policies: []string{"staff", "issuer"},
	},
	{method: "jwt", mount: "ci", role: "branch", alias: "shop", holder: "project"},
	{
		method: "jwt", mount: "ci", role: "batch", alias: "shop", holder: "project", batch: true,
		policies: []string{"staff"},
	},
	{
		method: "cert", mount: "cert", role: "web", alias: "web", holder: "web", bindsTokens: true,
		policies: []string{"staff", "guarded", "issuer"},
	},
	{
		method: "kubernetes", mount: "kubernetes", role: "pod", alias: "pod-uid", holder: "pod",
		policies: []string{"staff", "operator"},
	},
	pluginAccount,
}

func (a *account) String() string {
	text := a.alias + " at auth/" + a.mount
	if a.role != "" {
		text += " (" + a.role + ")"
	}
	if a.method == "oauth2" {
		text += " through OAuth2"
	}
	return text
}

// foreignTemplates returns the rights that templates must not give to the tokens of a login.
func (a *account) foreignTemplates() rights {
	if a.holder == "amy" {
		return readTenants
	}
	return readTenants&^a.tenant | changePassword
}

// role is a token role.
type role struct {
	name     string
	policies []string // the allowed ones; without any, the creator's rights limit the token
	orphan   bool
	prefix   string
	hasPlan  bool
}

var (
	menuRole = &role{name: "menu", policies: []string{"reader", "staff"}}
	roles    = []*role{
		menuRole,
		{name: "role-plain"},
		{name: "role-job", policies: []string{"customer", "auditor"}},
		{name: "role-service", policies: []string{"staff"}, orphan: true},
		{name: "role-key", policies: []string{"customer"}, orphan: true, prefix: "key_"},
		{name: "role-child-key", policies: []string{"customer"}, prefix: "child_"},
		{name: "role-plan", policies: []string{"customer", "issuer", "reseller"}, orphan: true, prefix: "plan_", hasPlan: true},
	}
)

// fixture is the state with which all scripts start, and the services behind its login methods.
type fixture struct {
	t       *testing.T
	start   time.Time
	state   state
	status  fsm.ClusterStatus
	methods map[string]engine.Method
	node    *node
	audit   *audit.Broker   // nil without a device
	outside *remote.Outside // nil lets engines call the services of the fixture

	accessors      map[string]string // of mounts
	entityIDs      map[string]string // by holder
	authenticators map[string]totptest.App
	mfaMethod      string
	passwords      [2]struct{ text, hash string }
	secretIDs      map[string]string // by tenant
	directory      *testservices.LDAP
	github         *testservices.GitHub
	signer         jose.Signer
	jwts           map[string]string // by their claims
	connections    connections
	podToken       string

	firstCiphertext     string
	rootSerial          string
	certificateRequests map[rights]object // the body for each certificateRoute
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{
		t: t, methods: registry.Methods(), accessors: map[string]string{}, entityIDs: map[string]string{},
		authenticators: map[string]totptest.App{}, secretIDs: map[string]string{}, jwts: map[string]string{},
	}
	s := apitest.NewServer(t, func(c *httpapi.Config) { c.Engines = f.engines(c.Engines.Sealer) })
	s.RaiseClusterVersion()
	f.start, f.status = s.Clock, s.Cluster.State
	setUpPlugins(s)
	f.setUpLogins(s)
	for name, p := range initialPolicies {
		if name != "default" {
			write(s, "sys/policies/acl/"+name, object{"policy": p.text()})
		}
	}
	f.setUpIdentities(s)
	setUpServices(s)
	setUpProvider(s)
	f.setUpTransit(s)
	f.setUpAuthorities(s)
	var err error
	if f.state, err = stateOf(s.Store.Leader); err != nil {
		t.Fatal(err)
	}
	return f
}

// engines returns the login methods of the fixture, and new secrets engines.
func (f *fixture) engines(sealer engine.Sealer) httpapi.Engines {
	withLeases, leaseless := registry.SecretsEngines()
	withLeases["loan"] = loanEngine{}
	return httpapi.Engines{Methods: f.methods, Secrets: withLeases, Leaseless: leaseless, Sealer: sealer, Outside: f.outside}
}

// write sends a request of the administrator that must succeed.
func write(s *apitest.Server, path string, body object) *apitest.Response {
	s.Helper()
	r := s.Post(root, path, body)
	if r.Status >= 300 {
		s.Fatalf("%s: %d %s", r.What, r.Status, r.Raw)
	}
	return r
}

func (f *fixture) setUpLogins(s *apitest.Server) {
	for _, a := range accounts {
		if f.accessors[a.mount] == "" {
			write(s, "sys/auth/"+a.mount, object{"type": a.method})
			f.accessors[a.mount] = s.Get(root, "sys/auth/"+a.mount).Text("data.accessor")
		}
		configure := func(path string, fields object) {
			terms := object{
				"token_policies": a.policies, "token_ttl": loginTTL.String(), "token_max_ttl": loginMaxTTL.String(),
			}
			if a.bindsTokens {
				terms["token_bind_certificate"] = true
			}
			if a.batch {
				terms["token_type"] = "batch"
			}
			write(s, "auth/"+a.mount+"/"+path, apitest.Merged(terms, fields))
		}
		f.setUpAccount(s, a, configure)
	}
}

func (f *fixture) setUpAccount(s *apitest.Server, a *account, configure func(path string, fields object)) {
	switch a.method {
	case "userpass":
		for i := range f.passwords {
			p := &f.passwords[i]
			p.text = fmt.Sprint("password-", i)
			p.hash = enginetest.CheapHash(p.text)
		}
		configure("users/"+a.alias, object{"password_hash": f.passwords[0].hash})
	case "jwt":
		write(s, "auth/"+a.mount+"/config", object{
			"jwt_validation_pubkeys": f.setUpSigner(), "jwt_supported_algs": "EdDSA",
		})
		fields := object{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "grove"}
		if a.reportsGroups {
			fields["groups_claim"] = "groups"
		} else if a.role == "teams" {
			fields["groups_claim"] = "teams" // which names none of the groups
		}
		configure("role/"+a.role, fields)
	case "ldap":
		f.directory = testservices.NewLDAP(f.t)
		f.directory.Put(amysDN, "password")
		f.directory.Find("(uid=amy)", ldap.NewEntry(amysDN, map[string][]string{"uid": {"amy"}}))
		f.directory.Put("cn=grove", "password")
		configure("config", object{
			"url": f.directory.URL, "binddn": "cn=grove", "bindpass": "password", "userdn": "dc=example",
			"userattr": "uid",
			"groupdn":  "dc=example", "groupfilter": "(memberUid={{.Username}})",
		})
	case "github":
		f.github = testservices.NewGitHub(f.t, false, "acme")
		configure("config", object{"organization": "acme", "base_url": f.github.URL})
	case "approle":
		configure("role/fleet", object{"role_id": a.alias})
		metadata := fmt.Sprintf(`{"tenant": %q}`, a.role)
		f.secretIDs[a.role] = write(s, "auth/approle/role/fleet/secret-id", object{"metadata": metadata}).
			Text("data.secret_id")
	case "cert":
		authority := testservices.NewAuthority(f.t, "authority", f.start)
		certificate := authority.Issue(a.alias, func(c *x509.Certificate) {
			c.NotAfter = f.start.Add(proofLifetime)
		})
		f.connections = f.newConnections(authority, certificate)
		configure("certs/"+a.role, object{"certificate": testservices.PEM(certificate.Leaf)})
	case "kubernetes":
		cluster := testservices.NewKubernetes(f.t)
		f.podToken = cluster.Legacy(testservices.Account{Namespace: "shop", Name: "pod", UID: a.alias}, "pod-token")
		write(s, "auth/kubernetes/config", object{
			"kubernetes_host": cluster.URL, "kubernetes_ca_cert": cluster.CA,
			"token_reviewer_jwt": testservices.Reviewer,
		})
		configure("role/"+a.role, object{
			"bound_service_account_names": "pod", "bound_service_account_namespaces": "shop",
		})
	}
}

const amysDN = "uid=amy,dc=example"

// setUpSigner makes the signer of JWTs, and returns its public key.
func (f *fixture) setUpSigner() string {
	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	public, err := x509.MarshalPKIXPublicKey(private.Public())
	if err == nil {
		f.signer, err = jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: private}, nil)
	}
	if err != nil {
		f.t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}))
}

// jwtFor returns a JWT of the provider, which names the groups whatever the role reads.
func (f *fixture) jwtFor(a *account, g groups) string {
	name := fmt.Sprint(a.alias, g)
	if f.jwts[name] == "" {
		claims := object{
			"sub": a.alias, "aud": "grove", "groups": g.names(), "teams": []string{"chess"},
			"iat": f.start.Unix(), "exp": f.start.Add(proofLifetime).Unix(),
		}
		text, err := jwt.Signed(f.signer).Claims(claims).Serialize()
		if err != nil {
			f.t.Fatal(err)
		}
		f.jwts[name] = text
	}
	return f.jwts[name]
}

// setDirectory makes the directory of an account report groups.
func (f *fixture) setDirectory(a *account, g groups) {
	var entries []*ldap.Entry
	user := testservices.User{Login: a.alias, Orgs: []string{"acme"}}
	for _, name := range g.names() {
		entries = append(entries, ldap.NewEntry("cn="+name+",dc=example", map[string][]string{"cn": {name}}))
		user.Teams = append(user.Teams, testservices.Team{Org: "acme", Name: name, Slug: name})
	}
	switch a.method {
	case "ldap":
		f.directory.Asked() // empties its record
		f.directory.Find("(memberUid="+a.alias+")", entries...)
	case "github":
		f.github.Put("token-of-"+a.alias, user)
	}
}

func emailOf(holder string) string { return holder + "@example.com" }

func (f *fixture) setUpIdentities(s *apitest.Server) {
	f.mfaMethod = write(s, "identity/mfa/method/totp", object{"issuer": "Example"}).Text("data.method_id")
	hasAlias := map[string]bool{}
	for _, a := range accounts {
		id := f.entityIDs[a.holder]
		if id == "" {
			id = write(s, "identity/entity", object{"name": a.holder, "metadata": object{"email": emailOf(a.holder)}}).
				Text("data.id")
			f.entityIDs[a.holder] = id
			secret := write(s, "identity/mfa/method/totp/admin-generate",
				object{"method_id": f.mfaMethod, "entity_id": id})
			f.authenticators[a.holder] = totptest.Scan(f.t, secret.Text("data.url"))
		}
		if !hasAlias[a.mount] {
			hasAlias[a.mount] = true
			write(s, "identity/entity-alias", object{
				"name": a.alias, "mount_accessor": f.accessors[a.mount], "canonical_id": id,
			})
		}
	}
	for _, d := range groupDefinitions {
		var subgroups []string
		for _, source := range groupSources {
			fields := object{"name": d.name + "-" + source}
			if source != internalGroups {
				fields["type"] = "external"
			}
			id := write(s, "identity/group", fields).Text("data.id")
			if source != internalGroups {
				write(s, "identity/group-alias", object{
					"name": d.name, "mount_accessor": f.accessors[source], "canonical_id": id,
				})
			}
			subgroups = append(subgroups, id)
		}
		id := write(s, "identity/group", object{"name": d.name, "policies": d.policy, "member_group_ids": subgroups}).
			Text("data.id")
		if d.group == admins {
			write(s, "identity/mfa/login-enforcement/admins",
				object{"mfa_method_ids": f.mfaMethod, "identity_group_ids": id})
		}
	}
}

// setUpServices writes the customers, roles, gateways, secrets, the offer and the quota that the tokens
// are used with.
func setUpServices(s *apitest.Server) {
	setUpCustomers(s)
	for _, r := range roles {
		fields := object{"allowed_policies": r.policies, "orphan": r.orphan}
		fields["token_no_default_policy"] = r == menuRole // a blank list of policies then stays empty
		if r.prefix != "" {
			fields["key_prefix"] = r.prefix
		}
		if r.hasPlan {
			fields["key_plan"] = plans[0].name
		}
		write(s, "auth/token/roles/"+r.name, fields)
	}
	write(s, "sys/grove/gateways/nginx", object{
		"preset": "nginx", "path_prefix": "app", "client_address_header": "X-Real-IP",
		"trusted_addresses": insideBlock, "client_certificate_header": "X-Client-Cert", "audience": shopAudience,
	})
	write(s, "sys/grove/gateways/service", object{"preset": "nginx", "trusted_addresses": insideBlock})
	write(s, "sys/grove/gateways/envoy", object{
		"preset": "envoy", "path_prefix": "app", "trusted_addresses": insideBlock,
		"audience": shopAudience,
	})
	write(s, "sys/quotas/rate-limit/metered", object{
		"path": meteredPath, "rate": rateLimit, "interval": rateInterval.String(), "group_by": "token_then_ip",
	})
	write(s, offerPath, offerTerms)
	write(s, "identity/oidc/config", object{"issuer": "https://grove.example"})
	write(s, "identity/oidc/key/main", object{"algorithm": "EdDSA", "allowed_client_ids": "*"})
	write(s, "identity/oidc/role/shop", object{
		"key": "main", "ttl": "2h", "template": `{"email": {{identity.entity.metadata.email}}}`,
	})
	write(s, "sys/mounts/secret", object{"type": "kv", "options": object{"version": "2"}})
	for _, name := range []string{teamSecret, prodSecret} {
		write(s, "secret/data/"+name, secretBody)
	}
}

var secretBody = object{"data": object{"value": secretValue}}

func jsonText(v object) string {
	text, _ := json.Marshal(v) // the objects hold only texts, numbers and lists
	return string(text)
}
