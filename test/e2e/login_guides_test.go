package e2e

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/oidctest"
	"github.com/tokengrove/grove/test/testservices"
)

func TestLDAPGuide(t *testing.T) {
	t.Parallel()
	directory := testservices.NewSlapd(t)
	p := start(t, 1).OpenPage("docs/login/ldap.md",
		"ldaps://ldap1.example,ldaps://ldap2.example", directory.SecureURL+" certificate=@ca.crt",
		"cn=grove,dc=example", directory.Reader, "dc=example", "dc=example,dc=org")
	p.WriteFile("ca.crt", directory.Certificate)
	p.WriteFile("bind-password", directory.Password)
	p.WriteFile("password", "amy-pw")
	p.Follow()
}

func TestKubernetesGuide(t *testing.T) {
	t.Parallel()
	api := testservices.NewKubernetes(t)
	p := start(t, 1).OpenPage("docs/login/kubernetes.md", "https://kubernetes.example:6443", api.URL, "@/var/run/secrets/grove/", "@")
	p.WriteFile("kubernetes-ca.crt", api.CA)
	p.WriteFile("reviewer-token", testservices.Reviewer)
	p.WriteFile("token", api.Issue(testservices.Account{Namespace: "shop", Name: "web", UID: "u-1", Audience: "grove"}, time.Now()))
	p.Follow()
}

func TestAWSGuide(t *testing.T) {
	t.Parallel()
	aws := testservices.NewAWS(t)
	own, web := aws.Keys(aws.Create("111122223333", "user/grove")), aws.Keys(aws.Create("111122223333", "role/web"))
	aws.Create("444455556666", "role/grove")
	aws.Create("444455556666", "role/reports")
	p := start(t, 1).OpenPage("docs/login/aws.md",
		"iam_server_id_header_value=grove.example.com", fmt.Sprintf("iam_server_id_header_value=grove.example.com "+
			"sts_endpoint=%[1]s iam_endpoint=%[1]s access_key=%s secret_key=%s", aws.URL, own.ID, own.Secret),
		"grove login", fmt.Sprintf("AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s AWS_SESSION_TOKEN=%s "+
			"AWS_EC2_METADATA_DISABLED=true grove login", web.ID, web.Secret, web.Token))
	p.Follow()
}

func TestGitHubGuide(t *testing.T) {
	t.Parallel()
	github := testservices.NewGitHub(t, false, "example")
	github.Put("amys-token", testservices.User{
		Login: "amy", Orgs: []string{"example"}, Teams: []testservices.Team{{Org: "example", Name: "Developers", Slug: "developers"}},
	})
	p := start(t, 1).OpenPage("docs/login/github.md", "organization=example", "organization=example base_url="+github.URL)
	p.WriteFile("github-token", "amys-token")
	p.Follow()
}

func TestOIDCGuide(t *testing.T) {
	t.Parallel()
	provider := oidctest.New(t, "grove", "secret", "http://localhost:8250/oidc/callback")
	p := start(t, 1).OpenPage("docs/login/oidc.md", "https://id.example", provider.URL+" oidc_discovery_ca_pem=@ca.crt")
	p.WriteFile("ca.crt", provider.CA)
	p.WriteFile("client-secret", "secret")
	p.Follow()
}

// ciPlatform signs the JWTs of jobs, and serves its public key at every path.
type ciPlatform struct {
	t   *testing.T
	url string
	key ed25519.PrivateKey
}

func newCIPlatform(t *testing.T) *ciPlatform {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public}}})
	}))
	t.Cleanup(server.Close)
	return &ciPlatform{t, server.URL, private}
}

// issue returns a JWT with the claims, for the audience of the guide.
func (ci *ciPlatform) issue(claims map[string]any) string {
	ci.t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: ci.key}, nil)
	if err != nil {
		ci.t.Fatal(err)
	}
	now := time.Now()
	standard := jwt.Claims{
		Issuer: ci.url, Audience: jwt.Audience{"https://grove.example"},
		IssuedAt: jwt.NewNumericDate(now), Expiry: jwt.NewNumericDate(now.Add(time.Hour)),
	}
	text, err := jwt.Signed(signer).Claims(standard).Claims(claims).Serialize()
	if err != nil {
		ci.t.Fatal(err)
	}
	return text
}

// followJWTGuide sets up both platforms of docs/login/jwt.md, and returns the JWT of a GitLab job.
func (c *cluster) followJWTGuide(ci *ciPlatform) string {
	p := c.OpenPage("docs/login/jwt.md", "https://gitlab.example", ci.url, "https://token.actions.githubusercontent.com", ci.url)
	job := ci.issue(map[string]any{"project_id": "42", "project_path": "shop/backend", "ref_protected": "true", "job_id": "7"})
	p.Env = append(p.Env, "CI_JWT="+job)
	p.Run("-path=actions jwt") // before the job's login replaces the root token
	p.Follow()
	return job
}

func TestJWTGuide(t *testing.T) {
	t.Parallel()
	c, ci := start(t, 1), newCIPlatform(t)
	c.followJWTGuide(ci)
	stranger := ci.issue(map[string]any{"project_id": "43", "project_path": "shop/backend", "ref_protected": "true", "job_id": "7"})
	c.Expect(400, c.Nodes[0], "POST", "auth/gitlab/login", "", map[string]any{"role": "deploy", "jwt": stranger})
	for event, want := range map[string]int{"push": 200, "pull_request_target": 400} {
		workflow := ci.issue(map[string]any{
			"repository_id": "123456", "repository": "shop/backend", "ref": "refs/heads/main", "event_name": event, "run_id": "7",
		})
		c.Expect(want, c.Nodes[0], "POST", "auth/actions/login", "", map[string]any{"role": "deploy", "jwt": workflow})
	}
}

var sqlBlock = regexp.MustCompile("(?ms)^```sql\n(.*?)^```")

// TestLeasesGuide follows docs/leases.md until a CI job has used a PostgreSQL user.
func TestLeasesGuide(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, "jq", "psql")
	db := testservices.NewPostgreSQL(t)
	// The test server's superuser has the name of the guide's account, which must not be a superuser.
	setup := sqlBlock.FindStringSubmatch(e2etest.ReadManual(t, "docs/leases.md"))[1]
	db.Exec(strings.ReplaceAll(setup, "grove", "engine") + "ALTER ROLE engine PASSWORD 'first'")
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(hook.Close)
	c := start(t, 1)
	p := c.OpenPage("docs/leases.md", "username=grove", "username=engine", "https://ci.example", hook.URL,
		"db.example:5432/shop?sslmode=verify-full", db.Addr()+"/postgres?sslmode=disable")
	p.Env = append(p.Env, "CI_JWT="+c.followJWTGuide(newCIPlatform(t)))
	p.WriteFile("db-password", "first")
	job := p.Example("$CI_JWT")
	p.Follow()
	if got := p.RunScript(job); !strings.Contains(got, "v-gitlab") {
		t.Errorf("the job printed %q, want the name of its database user", got)
	}
	c.Await("all users are dropped", func() bool { return db.Roles("v-") == 0 })
}
