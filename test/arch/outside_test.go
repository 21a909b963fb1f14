package arch

import (
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// withNodeRights lists the folders of engine that may reach the network and the node's files by themselves.
var withNodeRights = []string{
	"engine/remote",     // supplies them
	"engine/audit",      // the devices belong to the cluster, and open what its operators and its configuration allow
	"engine/adoption",   // the old server of a migration belongs to the cluster
	"engine/plugin",     // runs the binaries that operators have registered, with the rights of the node
	"engine/enginetest", // only tests import it
}

// harmlessNames lists the packages that can reach the outside, with the names in them that do not. Any other
// name is refused until it is added here. An entry also covers the packages below it.
var harmlessNames = map[string]*regexp.Regexp{
	"net":           oneOf(`Conn|Error|Pipe|IP|IPNet|ParseIP|ParseCIDR|JoinHostPort|SplitHostPort`),
	"net/http":      oneOf(`\*Client|Request|Response|Header|NewRequestWithContext|ParseTime|TimeFormat|(Method|Status|Err)\w+`),
	"net/netip":     oneOf(`.*`),
	"net/textproto": oneOf(`CanonicalMIMEHeaderKey`),
	"net/url":       oneOf(`.*`),
	"crypto/tls":    oneOf(`Client|Server|Config|Certificate(VerificationError)?|ConnectionState|X509KeyPair|VersionTLS\d+`),
	"database/sql":  oneOf(`\*DB|\*Conn|OpenDB`),
	"path/filepath": oneOf(`Join`),
	"syscall":       oneOf(`RawConn`),

	"database/sql/driver": oneOf(`ErrBadConn|Conn|Connector`),

	"os": noName, "io/ioutil": noName, "log/syslog": noName, "plugin": noName, "golang.org/x/sys": noName,

	"github.com/hashicorp/go-secure-stdlib/parseutil": oneOf(`ParseDurationSecond`),
	"github.com/jackc/pgx":                            oneOf(`Identifier|PgError|\*Pool|\*(Conn)?Config|\*?FallbackConfig|NetworkAddress|NewWithConfig|(New)?Frontend`),

	module + "/internal":            noName,
	module + "/internal/certparse":  oneOf(`.*`),
	module + "/internal/configtext": oneOf(`.*`),
	module + "/internal/detach":     oneOf(`.*`),
	module + "/internal/fairqueue":  oneOf(`.*`),
	module + "/internal/lazyregexp": oneOf(`.*`),
	module + "/internal/pemfile":    oneOf(`.*`),
	module + "/internal/phase":      oneOf(`.*`),
}

var noName = oneOf(``)

func oneOf(names string) *regexp.Regexp { return regexp.MustCompile(`^(` + names + `)$`) }

// connectingName describes names of a library that reach the outside, and overrides harmlessNames.
type connectingName struct {
	library string
	names   *regexp.Regexp
	// hooks make the library use an Outside. A file that names all of them may use the names. Without
	// any, no file may.
	hooks []string
}

var connectingNames = []connectingName{
	{module + "/engine/remote", oneOf(`Node|NewClient|Outside`), nil}, // *Outside is only a type
	{"text/template", oneOf(`ParseFiles|ParseGlob`), nil},
	{"html/template", oneOf(`ParseFiles|ParseGlob`), nil},
	{"golang.org/x/crypto/ssh", oneOf(`Dial`), nil},
	{"github.com/go-ldap/ldap", oneOf(`Dial\w*`), nil},
	{"github.com/gomodule/redigo", oneOf(`Dial|DialContext|DialTimeout|DialURL\w*`), []string{"DialContextFunc", "Dialer"}},
	{"github.com/go-sql-driver/mysql", oneOf(`NewConnector`), []string{"DialFunc", "Dialer"}},
	{"github.com/go-sql-driver/mysql", oneOf(`MySQLDriver|Register\w+`), nil},
	{"github.com/jackc/pgx", oneOf(`ParseConfig`), []string{"DialFunc", "LookupFunc", "Dialer", "AllowsAmbient"}},
	{"github.com/coreos/go-oidc", oneOf(`NewProvider|NewRemoteKeySet`), []string{"ClientContext"}},
	{"github.com/aws/aws-sdk-go-v2", oneOf(`Load\w*Config\w*|NewEnvConfig`), []string{"AllowsAmbient"}},
	{"github.com/aws/aws-sdk-go-v2", oneOf(`New|NewFromConfig`), nil},
	{"golang.org/x/oauth2", oneOf(`NewClient`), nil},
}

// contextClientMethods are the methods of oauth2 and go-oidc that use http.DefaultClient, unless their
// context has another.
var contextClientMethods = []string{"Exchange", "UserInfo", "PasswordCredentialsToken", "DeviceAuth", "TokenSource"}

// outsideRule lets the sender of a request decide what a mount may reach.
var outsideRule = rule{
	name: "engines reach the outside only through their request",
	check: func(f *file) []string {
		if !f.in("engine") || f.isTest() || f.in(withNodeRights...) {
			return nil
		}
		return f.ownWaysOut()
	},
	bad: []snippet{
		{"engine/a.go", `import "net"; var c, _ = net.Dial("tcp", a)`},
		{"engine/ldap/a.go", `import n "net"; var d n.Dialer`},
		{"engine/ldap/a.go", `import . "net"`},
		{"engine/ldap/a.go", `import "net"; var lookup = net.DefaultResolver.LookupHost`},
		{"engine/ldap/a.go", `import "crypto/tls"; var d = &tls.Dialer{}`},
		{"engine/ldap/a.go", `import "crypto/tls"; var c, _ = tls.LoadX509KeyPair(a, b)`},
		{"engine/ldap/a.go", `import "github.com/go-ldap/ldap/v3"; var c, _ = ldap.DialURL(a)`},
		{"engine/jwt/a.go", `import "net/http"; var rs, _ = http.Get(a)`},
		{"engine/jwt/a.go", `import "net/http"; var c = http.DefaultClient`},
		{"engine/jwt/a.go", `import "net/http"; var c = &http.Client{}`},
		{"engine/jwt/a.go", `import "net/http"; var c = new(http.Client)`},
		{"engine/jwt/a.go", `import "net/http"; var c = []*http.Client{{}}`},
		{"engine/jwt/a.go", `import "net/http"; func f() { c.Transport = &http.Transport{} }`},
		{"engine/jwt/a.go", `import "net/http/httputil"; var p = httputil.NewSingleHostReverseProxy(a)`},
		{"engine/jwt/a.go", `import "github.com/coreos/go-oidc/v3/oidc"; var p, _ = oidc.NewProvider(ctx, a)`},
		{"engine/jwt/a.go", `var t, _ = config.Exchange(ctx, code)`},
		{"engine/internal/new/a.go", `import "os"; var read = os.ReadFile`},
		{"engine/internal/new/a.go", `import "os"; var key = os.Getenv("KEY")`},
		{"engine/internal/new/a.go", `import "os/exec"; var c = exec.Command(a)`},
		{"engine/internal/new/a.go", `import "log/syslog"; var w, _ = syslog.Dial("", "", 0, "")`},
		{"engine/internal/new/a.go", `import "github.com/tokengrove/grove/internal/fileowner"; var o = fileowner.Of(a)`},
		{"engine/github/a.go", `import "github.com/tokengrove/grove/engine/remote"; var o = remote.Node()`},
		{"engine/github/a.go", `import "github.com/tokengrove/grove/engine/remote"; var o = &remote.Outside{Ambient: true}`},
		{"engine/github/a.go", `import "github.com/tokengrove/grove/engine/remote"; var c, _ = remote.NewClient("", b)`},
		{"engine/database/a.go", `import "database/sql"; var db, _ = sql.Open("mysql", a)`},
		{"engine/database/a.go", `import "github.com/gomodule/redigo/redis"; var c, _ = redis.DialContext(ctx, "tcp", a)`},
		{"engine/database/a.go", `import driver "github.com/go-sql-driver/mysql"; var c, _ = driver.NewConnector(conf)`},
		{"engine/database/a.go", `import "github.com/jackc/pgx/v5"; var c, _ = pgx.Connect(ctx, a)`},
		{"engine/database/a.go", `import "github.com/jackc/pgx/v5/pgxpool"; var c, _ = pgxpool.ParseConfig(a)`},
	},
	good: []snippet{
		{"engine/jwt/a.go", `import "net/http"; func f(c *http.Client, r *http.Request) { c.Do(r) }`},
		{"engine/jwt/a.go", `import "net/http"; var clients = map[string]*http.Client{}`},
		{"engine/jwt/a.go", `var t, _ = config.Exchange(oidc.ClientContext(ctx, c), code)`},
		{"engine/jwt/a.go", `import "github.com/tokengrove/grove/engine/remote"; func f(o *remote.Outside) { o.NewClient("", b) }`},
		{"engine/database/a.go", `import "github.com/gomodule/redigo/redis"
			var c, _ = redis.DialContext(ctx, "tcp", a, redis.DialContextFunc(outside.Dialer(options)))`},
		{"engine/jwt/a_test.go", `import "net"; var c, _ = net.Dial("tcp", a)`},
		{"engine/remote/a.go", `import "os"; var read = os.ReadFile`},
		{"cluster/a.go", `import "net"; var c, _ = net.Dial("tcp", a)`},
	},
}

// ownWaysOut returns the places at which a file can reach the network, files or the environment without
// a supplied Outside.
func (f *file) ownWaysOut() (found []string) {
	const advice = "take connections and files from Request.Outside, or add a harmless name to outside_test.go"
	imports := f.importsByName()
	if dotted, ok := imports["."]; ok {
		return []string{f.at(f.ast, "the import of %s with a dot hides its names", dotted)}
	}
	selected, pointers := f.selectedNames(), f.pointerTypes()
	for _, n := range f.nodes {
		s, ok := n.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		if slices.Contains(contextClientMethods, s.Sel.Name) && f.in("engine/jwt") && !selected["ClientContext"] {
			found = append(found, f.at(n, "%s needs a context from oidc.ClientContext", s.Sel.Name))
		}
		qualifier, ok := s.X.(*ast.Ident)
		if !ok || imports[qualifier.Name] == "" {
			continue
		}
		if reachesOut(imports[qualifier.Name], s.Sel.Name, pointers[s], selected) {
			found = append(found, f.at(n, "%s.%s can reach the outside: %s", qualifier.Name, s.Sel.Name, advice))
		}
	}
	return found
}

// reachesOut judges a name of the package pkg. asPointer tells that it only names a pointer type, and selected
// has all names that the file selects.
func reachesOut(pkg, name string, asPointer bool, selected map[string]bool) bool {
	for _, c := range connectingNames {
		if strings.HasPrefix(pkg+"/", c.library+"/") && c.names.MatchString(name) && !asPointer {
			return c.hooks == nil || slices.ContainsFunc(c.hooks, func(hook string) bool { return !selected[hook] })
		}
	}
	for ; pkg != "."; pkg = path.Dir(pkg) {
		if harmless := harmlessNames[pkg]; harmless != nil {
			return !harmless.MatchString(name) && (!asPointer || !harmless.MatchString("*"+name))
		}
	}
	return false
}

var majorVersion = regexp.MustCompile(`/v\d+$`)

// importsByName returns the imported paths by their names in the file.
func (f *file) importsByName() map[string]string {
	paths := map[string]string{}
	for _, im := range f.ast.Imports {
		target := stringLiteral(im.Path)
		name := path.Base(majorVersion.ReplaceAllString(target, ""))
		if im.Name != nil {
			name = im.Name.Name
		}
		paths[name] = target
	}
	return paths
}

// selectedNames returns each name that follows a dot.
func (f *file) selectedNames() map[string]bool {
	names := map[string]bool{}
	for _, n := range f.nodes {
		if s, ok := n.(*ast.SelectorExpr); ok {
			names[s.Sel.Name] = true
		}
	}
	return names
}

// pointerTypes returns each T of a *T that creates no T. The elements of []*T{{}} do create one.
func (f *file) pointerTypes() map[ast.Node]bool {
	pointers := map[ast.Node]bool{}
	for _, n := range slices.Backward(f.nodes) { // inner nodes first
		switch n := n.(type) {
		case *ast.StarExpr:
			pointers[n.X] = true
		case *ast.CompositeLit:
			if n.Type != nil && len(n.Elts) > 0 {
				for inner := range ast.Preorder(n.Type) {
					delete(pointers, inner)
				}
			}
		}
	}
	return pointers
}

func TestEveryFolderWithNodeRightsNeedsThem(t *testing.T) {
	for _, folder := range withNodeRights {
		needs := func(f *file) bool { return f.in(folder) && !f.isTest() && len(f.ownWaysOut()) > 0 }
		if !slices.ContainsFunc(load(t), needs) {
			t.Errorf("%s no longer reaches the outside by itself: remove it from withNodeRights", folder)
		}
	}
}
