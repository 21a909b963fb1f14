package arch

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// layers lists the layers that each layer may import, besides itself. The leaves of fsm form the
// layer "fsm/*", and those that need other leaves the layer "fsm/internal/*". A folder
// without an entry may import nothing of the module.
var layers = map[string][]string{
	"cmd":      {"httpapi", "engine", "cluster", "snapshot", "fsm", "fsm/*", "internal"},
	"httpapi":  {"engine", "fsm", "fsm/*", "internal"},
	"engine":   {"fsm", "fsm/*", "internal"},
	"cluster":  {"snapshot", "fsm", "fsm/*", "internal"},
	"snapshot": {"fsm", "fsm/*"},
	"fsm":      {viewLayer, featureLayer, restoreLayer, coreLayer, "fsm/internal/*", "fsm/*"},
	"fsm/*":    {},
	"internal": {},
	"test":     {"cmd", "httpapi", "engine", "cluster", "snapshot", "fsm", "fsm/*"},

	fsmTestLayer:     {"fsm", featureLayer, restoreLayer, coreLayer, "fsm/internal/*", "fsm/*"},
	viewLayer:        {featureLayer, restoreLayer, coreLayer, "fsm/internal/*", "fsm/*"},
	featureLayer:     {restoreLayer, coreLayer, "fsm/internal/*", "fsm/*"},
	restoreLayer:     {coreLayer, "fsm/internal/*", "fsm/*"},
	coreLayer:        {"fsm/internal/*", "fsm/*"},
	"fsm/internal/*": {"fsm/*"},
}

// The layers between fsm and its leaves. Each includes the folders below it.
const (
	coreLayer    = "fsm/internal/core"
	restoreLayer = "fsm/internal/restore"
	featureLayer = "fsm/internal/feature" // see featureImports
	viewLayer    = "fsm/internal/view"
	fsmTestLayer = "fsm/internal/fsmtest" // only tests import it
)

// agentFolder holds the agent. Only the command line imports it, so the server cannot depend on it.
const agentFolder = "cmd/grove/internal/agent"

// tokenTypes is a leaf that the other leaves may import, for its ID types.
const tokenTypes = "fsm/token"

// orderedMap is a container that all leaves may use.
const orderedMap = "fsm/ordered"

// pagedMap is the container for tables with millions of rows.
const pagedMap = "fsm/internal/paged"

// fixedUnicode treats text alike in every release of Go.
const fixedUnicode = "fsm/internal/unicode15"

// footprints estimates the memory that the leaves count against the budget.
const footprints = "fsm/footprint"

// namespaceKeys tells the namespace of the names and paths that the leaves store.
const namespaceKeys = "fsm/namespace"

// refusals lists the reasons that the validations of the leaves return.
const refusals = "fsm/refusal"

// tokenFilter is the filter language, which the leaves that hold or select tokens evaluate.
const tokenFilter = "fsm/filter"

// libraries lists the folders that may import a library, by the longest prefix of its path.
// A new library needs an entry with its reason.
// Folders below "test" may use all of them; "tests" are the _test files of every package.
var libraries = map[string][]string{
	"github.com/hashicorp/raft": {"cluster"},
	// Term and vote.
	"github.com/hashicorp/raft-boltdb": {"cluster"},
	// The log; not before v0.4.2, which fixes lost entries.
	"github.com/hashicorp/raft-wal": {"cluster"},
	// Votes and clean-up, by rules that operators know.
	"github.com/hashicorp/raft-autopilot": {"cluster"},
	// Gossip.
	"github.com/hashicorp/memberlist": {"cluster"},
	// Several calls on one connection.
	"github.com/hashicorp/yamux": {"cluster"},
	// Required by raft.
	"github.com/hashicorp/go-metrics": {"cluster"},
	// A term and a vote in one transaction, which raft-boltdb lacks.
	"go.etcd.io/bbolt": {"cluster"},
	// The record of acknowledged entries, without system calls.
	"github.com/edsrzf/mmap-go": {"cluster"},
	// Patterns with variables.
	"github.com/gorilla/mux": {"httpapi"},
	// Envoy's ext_authz protocol.
	"github.com/envoyproxy/go-control-plane": {"httpapi/extauthz"},
	"google.golang.org/grpc":                 {"httpapi/extauthz", "engine/plugin"},
	// Starts the plugins of Vault and OpenBao, and performs their handshake.
	"github.com/hashicorp/go-plugin": {"engine/plugin"},
	// The messages of their protocols. Vault's SDK agrees on the wire, and is three times as large.
	"github.com/openbao/openbao/sdk": {"engine/plugin"},
	// Vault's token IDs are protocol buffers, which must be read exactly as Vault reads them.
	"google.golang.org/protobuf/encoding/protowire": {"engine/adoption", "engine/plugin"},
	// The logger of raft.
	"github.com/hashicorp/go-hclog": {"cmd", "cluster", "httpapi", "engine/plugin", "engine/pluginhost"},
	// Policies and configurations are written in it.
	"github.com/hashicorp/hcl": {"httpapi/acl", "engine/password", "cmd", "internal/configtext"},
	// Address templates.
	"github.com/hashicorp/go-sockaddr": {"cmd"},
	// Shamir's secret sharing, for unseal keys.
	"github.com/cloudflare/circl": {"cluster/shamir"},
	// OpenPGP, for unseal keys and root tokens; the maintained fork of x/crypto/openpgp.
	"github.com/ProtonMail/go-crypto": {"internal/pgpkey"},
	// The PROXY protocol, versions 1 and 2.
	"github.com/pires/go-proxyproto": {"cmd/grove/server"},
	// S3 with its signatures, retries and multipart uploads; much lighter than the SDK of AWS.
	"github.com/minio/minio-go": {"cluster/s3"},
	// The shared files of AWS; minio-go depends on it.
	"gopkg.in/ini.v1": {"cluster/s3"},
	// An S3 server in the process of a test.
	"github.com/johannesboyne/gofakes3": {"tests"},
	// Deterministic encoding, strict decoding.
	"github.com/fxamacker/cbor": {coreLayer, fsmTestLayer, "snapshot", "cluster"},
	// The filter syntax of Consul and Nomad.
	"github.com/hashicorp/go-bexpr": {"fsm/filter"},
	// Versions of plugins, spelled and ordered as in Vault.
	"github.com/hashicorp/go-version": {"fsm/catalog"},
	// Pulls the images of plugins. OpenBao uses it too, so references and credentials mean the same.
	"github.com/google/go-containerregistry": {"cmd/grove/internal/pluginimage"},
	// Zstd without cgo.
	"github.com/klauspost/compress": {"snapshot", "cmd/grove/auditlog", "cmd/grove/internal/pluginimage"},
	// Metrics and their text format.
	"github.com/prometheus": {"httpapi/metric"},
	// The processor times of a chaos run.
	"github.com/prometheus/procfs": {"test/chaos"},
	// Spans, and their export in OTLP.
	"go.opentelemetry.io": {"cmd/grove/internal/tracing"},
	// The logger of that SDK.
	"github.com/go-logr/logr": {"cmd/grove/internal/tracing"},
	// The memory limit of a container or a systemd unit.
	"github.com/KimMachineGun/automemlimit": {"cmd"},
	// Sizes such as 2GiB and durations such as 3d, as Vault parses them.
	"github.com/hashicorp/go-secure-stdlib/parseutil": {"httpapi/clusterapi", "httpapi/internal/namespaceapi", "engine/internal/pki"},
	// Commands, completion, manual pages.
	"github.com/spf13/cobra": {"cmd"},
	// Flags of cobra.
	"github.com/spf13/pflag": {"cmd"},
	// Large files on a terminal.
	"github.com/schollz/progressbar": {"cmd"},
	// The screen of `grove top`. It does not touch the terminal until it is asked to.
	"github.com/gdamore/tcell": {"cmd/grove/top"},
	// The width of text on a terminal.
	"github.com/rivo/uniseg": {"cmd/grove/output", "cmd/grove/drawing"},
	// Trees of text.
	"github.com/xlab/treeprint": {"cmd"},
	// Positions in JSON configurations.
	"github.com/tailscale/hujson": {"cmd", "internal/configtext"},
	// Quantiles in bounded memory.
	"github.com/HdrHistogram": {"cmd"},
	// -format=yaml, label selectors, the prose of the reference.
	"go.yaml.in/yaml/v3": {"cmd", "engine/kubernetes", "httpapi/apidoc"},
	// Validates the OpenAPI document, and responses against it.
	"github.com/getkin/kin-openapi": {"tests"},
	// Bcrypt, OCSP; XChaCha20-Poly1305 for random nonces; the end of an SSH certificate.
	"golang.org/x/crypto": {"engine", "cluster/seal", agentFolder + "/credential"},
	// TOTP passcodes and otpauth URLs, as Vault computes them.
	"github.com/pquerna/otp": {"engine/totp"},
	// QR codes; otp depends on it.
	"github.com/boombuler/barcode": {"engine/totp"},
	// Discovery and userinfo.
	"github.com/coreos/go-oidc": {"engine/jwt"},
	// Exchange of codes.
	"golang.org/x/oauth2": {"engine/jwt"},
	// How often keys are fetched and errors are logged, and the rates of connections.
	"golang.org/x/time": {"cluster", "engine/database/internal/writable", "engine/jwt", "engine/plugin", "engine/remote", "cmd/grove/internal/tracing"},
	// Bounded caches.
	"github.com/hashicorp/golang-lru": {"engine/cert", "engine/jwt", "engine/ldap", "engine/internal"},
	// AES key wrap with padding, for the import of transit keys.
	"github.com/tink-crypto/tink-go/v2/kwp": {"cmd", "engine/internal/transit"},
	// Filters, DNs, BER.
	"github.com/go-ldap/ldap": {"engine/ldap"},
	// StartTLS before go-ldap has the connection.
	"github.com/go-asn1-ber/asn1-ber": {"engine/ldap"},
	// File encodings; names as directories and X.509 fold them; decomposed accents in policies; similar names.
	"golang.org/x/text": {
		"cmd", "engine/ldap", "engine/internal/pki", "httpapi/acl", "httpapi/keyimport", "httpapi/internal/customername",
		"internal/configtext",
	},
	// International domain names.
	"golang.org/x/net/idna": {"engine"},
	// The timer slack; the foreground of a terminal; statx; faccessat; processor times;
	// the unsent bytes of a socket; capabilities; exchanging two names.
	"golang.org/x/sys": {
		"cmd/grove/tuning", "cmd/grove/internal/agent/child", "engine/audit", "engine/plugin",
		"cluster/internal/datadir", "httpapi/limit", "cluster/peertls", "internal/fileowner", "tests",
	},
	// A password that is typed is not shown.
	"golang.org/x/term": {"cmd"},
	// JWS and JWK, with a list of allowed algorithms.
	"github.com/go-jose/go-jose": {"engine/idtoken", "engine/jwt", "engine/kubernetes"},
	// MySQL and MariaDB.
	"github.com/go-sql-driver/mysql": {"engine/database/mysql"},
	// No dependencies, and calls end with their context.
	"github.com/gomodule/redigo": {"engine/database/redis"},
	// PostgreSQL, with its pool.
	"github.com/jackc/pgx": {"engine/database/postgresql"},
	// A certified provider to log in at.
	"github.com/zitadel/oidc": {"tests"},
	// Validates the configuration of Envoy, and builds malformed messages; encodes wrapped keys.
	"google.golang.org/protobuf": {"cmd/grove/keyservice", "engine/plugin"},
	// Logins and pages in a browser.
	"github.com/chromedp": {"tests"},
	// Compatibility with the public client; the errors of a transit seal; the requests of the agent.
	"github.com/hashicorp/vault/api": {"cmd/grove/keyservice", "cmd/grove/internal"},
	// The template language of the agent's files.
	"github.com/hashicorp/consul-template": {agentFolder},
	// Vault's own clients of key services, so that its seal blocks and credentials work unchanged.
	"github.com/hashicorp/go-kms-wrapping": {"cmd/grove/keyservice"},
	// The messages of Cloud KMS, for a server on loopback.
	"cloud.google.com/go/kms": {"tests"},
	// The client and the server that rely on consents, in a module of their own.
	"github.com/modelcontextprotocol/go-sdk": {"test/relying"},
	// They render the chart and decode its objects, in a module of their own.
	"helm.sh/helm": {"test/helm"}, "k8s.io": {"test/helm"}, "github.com/prometheus-operator": {"test/helm"},
	// Credentials and signatures for EC2 and the AWS login, and the client of KMS.
	"github.com/aws/aws-sdk-go-v2": {
		"cmd/grove/discover", "cmd/grove/keyservice", "cmd/grove/internal/awslogin", "engine/internal/awsiam",
	},
	// The logger of that SDK.
	"github.com/aws/smithy-go": {"cmd/grove/discover", "cmd/grove/keyservice", "cmd/grove/internal/awslogin"},
	// Checks histories for linearizability.
	"github.com/anishathalye/porcupine": {"tests"},
	// Lines and a bitmap font for PNG files. None of its decoders is imported.
	"golang.org/x/image": {"cmd"},
}

// layer returns the layer that a folder of the module belongs to.
func layer(dir string) string {
	if dir == "httpapi/apitest" { // only tests import it
		return "test"
	}
	for _, l := range []string{coreLayer, restoreLayer, featureLayer, viewLayer, fsmTestLayer} {
		if strings.HasPrefix(dir+"/", l+"/") {
			return l
		}
	}
	top, below, _ := strings.Cut(dir, "/")
	if top == "fsm" && strings.HasPrefix(below, "internal/") {
		return "fsm/internal/*"
	}
	if top == "fsm" && below != "" {
		return "fsm/*"
	}
	return top
}

var importRule = rule{
	name: "import rule",
	check: func(f *file) []string {
		if f.isTest() {
			return nil // a test may look at its package from anywhere
		}
		var found []string
		for target, at := range f.imports() { // order: findings only
			inside, ok := strings.CutPrefix(target, module+"/")
			if !ok && target != module {
				continue
			}
			if !mayImport(f.dir(), inside) {
				found = append(found, fmt.Sprintf("%s:%d: %s must not import %s", f.path, at, f.dir(), inside))
			}
		}
		return found
	},
	bad: []snippet{
		{"fsm/a.go", `import "github.com/tokengrove/grove/snapshot"`},
		{"fsm/role/a.go", `import "github.com/tokengrove/grove/fsm"`},
		{"fsm/role/a.go", `import "github.com/tokengrove/grove/fsm/policy"`},
		{"fsm/role/a.go", `import "github.com/tokengrove/grove/fsm/internal/change"`},
		{"fsm/internal/change/a.go", `import "github.com/tokengrove/grove/fsm"`},
		{"fsm/internal/change/a.go", `import "github.com/tokengrove/grove/fsm/internal/cubbyhole"`},
		{"fsm/role/a.go", `import "github.com/tokengrove/grove/fsm/internal/core"`},
		{"fsm/internal/change/a.go", `import "github.com/tokengrove/grove/fsm/internal/core"`},
		{"fsm/internal/core/a.go", `import "github.com/tokengrove/grove/fsm/internal/restore"`},
		{"fsm/internal/core/a.go", `import "github.com/tokengrove/grove/fsm/internal/feature/site"`},
		{"fsm/internal/restore/a.go", `import "github.com/tokengrove/grove/fsm/internal/feature/site"`},
		{"fsm/internal/feature/site/a.go", `import "github.com/tokengrove/grove/fsm"`},
		{"fsm/internal/feature/members/a.go", `import "github.com/tokengrove/grove/fsm/internal/feature/site"`},
		{"fsm/internal/feature/site/a.go", `import "github.com/tokengrove/grove/fsm/internal/view"`},
		{"fsm/a.go", `import "github.com/tokengrove/grove/fsm/internal/fsmtest"`},
		{"httpapi/a.go", `import "github.com/tokengrove/grove/cluster"`},
		{"httpapi/ui/a.go", `import "github.com/tokengrove/grove/snapshot"`},
		{"cluster/a.go", `import "github.com/tokengrove/grove/httpapi"`},
		{"snapshot/a.go", `import "github.com/tokengrove/grove/test/sim"`},
		{"engine/a.go", `import "github.com/tokengrove/grove/cluster"`},
		{"cmd/grove/a.go", `import "github.com/tokengrove/grove/test/sim"`},
		{"cmd/grove/server/a.go", `import "github.com/tokengrove/grove/cmd/grove/internal/agent"`},
		{"util/a.go", `import "github.com/tokengrove/grove/fsm"`},
	},
	good: []snippet{
		{"fsm/a.go", `import "github.com/tokengrove/grove/fsm/role"`},
		{"fsm/role/a.go", `import "github.com/tokengrove/grove/fsm/token"`},
		{"fsm/internal/cubbyhole/a.go", `import "github.com/tokengrove/grove/fsm/storage"`},
		{"fsm/internal/restore/a.go", `import "github.com/tokengrove/grove/fsm/internal/core"`},
		{"fsm/internal/feature/site/a.go", `import "github.com/tokengrove/grove/fsm/internal/feature/members"`},
		{"fsm/role/x/a.go", `import "github.com/tokengrove/grove/fsm/token"`},
		{"httpapi/a.go", `import "github.com/tokengrove/grove/httpapi/acl"`},
		{"cluster/a_test.go", `import "github.com/tokengrove/grove/httpapi"`},
		{"test/sim/a.go", `import "github.com/tokengrove/grove/snapshot"`},
		{"cmd/grove/a.go", `import "github.com/tokengrove/grove/cluster"`},
	},
}

func mayImport(from, to string) bool {
	a, b := layer(from), layer(to)
	switch {
	case strings.HasPrefix(to+"/", agentFolder+"/"):
		return from == "cmd/grove/cli" || strings.HasPrefix(from+"/", agentFolder+"/")
	case from == "fsm/role" && to == "fsm/budget": // a role holds the limits of its tokens' budgets
		return true
	case from == "fsm/leasecount" && (to == "fsm/quota" || to == "fsm/identity"): // it counts by selector and by entity ID
		return true
	case from == "fsm/catalog" && to == "fsm/mount": // a mount names its registration
		return true
	case to == fixedUnicode:
		return strings.HasPrefix(from+"/", "fsm/")
	case to == pagedMap:
		return a == "fsm/*" || a == "fsm/internal/*"
	case a == "fsm/*":
		return to == tokenTypes || to == orderedMap || to == footprints || to == refusals || to == tokenFilter ||
			to == namespaceKeys
	case a == featureLayer && b == featureLayer:
		return slices.Contains(featureImports[path.Base(from)], path.Base(to))
	case a == b && a != "fsm/internal/*":
		_, known := layers[a]
		return known
	}
	return slices.Contains(layers[a], b)
}

var libraryRule = rule{
	name: "third-party placement",
	check: func(f *file) []string {
		var found []string
		for target, at := range f.imports() { // order: findings only
			first, _, _ := strings.Cut(target, "/")
			if !strings.Contains(first, ".") || target == module || strings.HasPrefix(target, module+"/") {
				continue
			}
			if !mayUse(f, target) {
				found = append(found, fmt.Sprintf("%s:%d: %s must not import %s", f.path, at, f.dir(), target))
			}
		}
		return found
	},
	bad: []snippet{
		{"httpapi/a.go", `import "github.com/hashicorp/raft"`},
		{"fsm/a.go", `import "github.com/hashicorp/raft-boltdb/v2"`},
		{"cmd/grove/a.go", `import "github.com/hashicorp/yamux"`},
		{"cmd/grove/a.go", `import "github.com/gorilla/mux"`},
		{"snapshot/a.go", `import "github.com/hashicorp/go-hclog"`},
		{"httpapi/a.go", `import "github.com/hashicorp/hcl"`},
		{"httpapi/a.go", `import "github.com/hashicorp/vault/api"`},
		{"cluster/a.go", `import "github.com/example/unheard-of"`},
		{"fsm/role/a.go", `import "github.com/fxamacker/cbor/v2"`},
	},
	good: []snippet{
		{"cluster/a.go", `import "github.com/hashicorp/raft"`},
		{"cluster/rpc/a.go", `import "github.com/hashicorp/yamux"`},
		{"httpapi/acl/a.go", `import "github.com/hashicorp/hcl/hcl/ast"`},
		{"httpapi/a_test.go", `import "github.com/hashicorp/vault/api"`},
		{"test/harness/a.go", `import "github.com/hashicorp/raft"`},
		{"fsm/internal/core/a.go", `import "github.com/fxamacker/cbor/v2"`},
	},
}

func mayUse(f *file, target string) bool {
	allowed, listed := libraries[libraryOf(target)]
	if !listed {
		return false
	}
	if f.in("test") || f.isTest() {
		return true
	}
	if strings.HasPrefix(layer(f.dir()), "fsm/") {
		return slices.Contains(allowed, f.dir()) // only the named package
	}
	return slices.ContainsFunc(allowed, func(d string) bool { return f.in(d) })
}

// libraryOf returns the entry of libraries that target belongs to.
func libraryOf(target string) string {
	name := ""
	// order: the longest wins, and two of one length cannot both be a prefix
	for l := range libraries {
		if (target == l || strings.HasPrefix(target, l+"/")) && len(l) > len(name) {
			name = l
		}
	}
	return name
}

// imports returns the paths that the file imports, with their lines.
func (f *file) imports() map[string]int {
	all := map[string]int{}
	for _, im := range f.ast.Imports {
		target, err := strconv.Unquote(im.Path.Value)
		if err != nil {
			panic(err) // the parser let it pass
		}
		all[target] = f.line(im)
	}
	return all
}

// TestLayersAreKnown: a new folder at the top is a new layer, and needs a line in layers.
func TestLayersAreKnown(t *testing.T) {
	known := slices.Collect(maps.Keys(layers))
	for _, f := range load(t) {
		if !slices.Contains(known, layer(f.dir())) {
			t.Errorf("%s: no layer for folder %s", f.path, f.dir())
		}
	}
}
