package cli

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// rootDescription starts the help. Its example stands there, because the list of commands fills a screen.
const rootDescription = `Grove is a clustered token store that speaks Vault's API.

To try it, start a development server, and create a token in another terminal:

  grove server -dev -dev-root-token-id=root

  export VAULT_ADDR=http://127.0.0.1:8200 VAULT_TOKEN=root
  grove token create -policy=default -ttl=1h

Commands find the server by VAULT_ADDR, and send the token in VAULT_TOKEN or that of "grove login".
VAULT_CACERT names the file of a private CA, and VAULT_NAMESPACE the namespace of a team.
"grove COMMAND --help" describes a command, with an example.`

// commonAnnotation marks the flags that all client commands have.
const commonAnnotation = "common"

func markCommon(c *cobra.Command) {
	common := map[string][]string{commonAnnotation: {"true"}} // shared by all flags
	c.Flags().VisitAll(func(f *pflag.Flag) { f.Annotations = common })
}

// printUsage lists a command's own flags before the common ones. Cobra's single list would hide the
// few relevant flags.
func printUsage(c *cobra.Command) error {
	var b strings.Builder
	b.WriteString("Usage:\n")
	if c.Runnable() && !c.HasAvailableSubCommands() {
		b.WriteString("  " + c.UseLine() + "\n")
	}
	if c.HasAvailableSubCommands() {
		b.WriteString("  " + c.CommandPath() + " COMMAND\n")
		writeCommandList(&b, c)
	}
	if c.HasExample() {
		b.WriteString("\nExamples:\n" + c.Example + "\n")
	}
	own, shared := SplitFlags(c)
	if own.HasAvailableFlags() {
		b.WriteString("\nFlags:\n" + own.FlagUsages())
	}
	if shared.HasAvailableFlags() {
		b.WriteString("\nCommon client flags:\n" + shared.FlagUsages())
	}
	_, err := fmt.Fprint(c.OutOrStderr(), b.String())
	return err
}

// SplitFlags separates a command's own flags from those that all client commands have.
func SplitFlags(c *cobra.Command) (own, shared *pflag.FlagSet) {
	own, shared = pflag.NewFlagSet("", pflag.ContinueOnError), pflag.NewFlagSet("", pflag.ContinueOnError)
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Annotations[commonAnnotation] != nil {
			shared.AddFlag(f)
		} else {
			own.AddFlag(f)
		}
	})
	return own, shared
}

// examples maps a command path, without "grove", to the example in its help.
var examples = map[string]string{
	"audit disable": "grove audit disable file",
	"audit enable":  "grove audit enable file file_path=/var/log/grove/audit.log",
	"audit list":    "grove audit list -detailed",
	"audit who":     "grove audit who fSFDDbwrfN8BL0mbLMd8Evxl /var/log/grove/audit.log*",

	"access unused":  "grove access unused -format=csv /var/log/grove",
	"access used":    "grove access used secret/prod/db /var/log/grove",
	"access who":     "grove access who -capability=read secret/prod/db",
	"operator usage": "grove operator usage /var/log/grove",

	"incident report": "grove incident report -method=github -since=36h /var/log/grove",

	"migrate": "grove migrate -from=https://vault.example.com:8200 -from-token-file=reader.token -dry-run",
	"migrate adopt": "grove migrate adopt -from=https://vault.example.com:8200 " +
		"-from-token-file=adoption.token -for=168h",
	"migrate verify": "grove migrate verify -from=https://vault.example.com:8200 -from-token-file=reader.token",
	"migrate status": "grove migrate status",
	"migrate stop":   "grove migrate stop",

	"auth disable": "grove auth disable ci",
	"auth enable":  "grove auth enable -path=ci approle",
	"auth list":    "grove auth list",
	"auth move":    "grove auth move ci build",
	"auth tune":    "grove auth tune -default-lease-ttl=1h -max-lease-ttl=24h ci",

	"mfa enforcement delete": "grove mfa enforcement delete staff",
	"mfa enforcement list":   "grove mfa enforcement list",
	"mfa enforcement write":  "grove mfa enforcement write staff -method=app -auth-path=ldap",
	"mfa enroll":             "grove mfa enroll app amy",
	"mfa entities":           "grove mfa entities app -locked",
	"mfa method delete":      "grove mfa method delete app",
	"mfa method list":        "grove mfa method list",
	"mfa method write":       "grove mfa method write app issuer=Example",
	"mfa reset":              "grove mfa reset app amy",
	"mfa unlock":             "grove mfa unlock app amy",

	"secrets disable": "grove secrets disable database",
	"secrets enable":  "grove secrets enable database",
	"secrets list":    "grove secrets list",
	"secrets move":    "grove secrets move database pg",
	"secrets tune":    "grove secrets tune -max-lease-ttl=24h database",

	"namespace create": "grove namespace create -custom-metadata=owner=amy red",
	"namespace delete": "grove namespace delete red",
	"namespace list":   "grove namespace list -detailed",
	"namespace allow":  "grove namespace allow -destination=127.0.0.1:5432 red",
	"namespace limits": "grove namespace limits -memory=32MiB -tokens=5000 red",
	"namespace lock":   "grove namespace lock red",
	"namespace lookup": "grove namespace lookup -namespace=red dev",
	"namespace patch":  "grove namespace patch -custom-metadata=owner=bob -remove-custom-metadata=cost red",
	"namespace unlock": "grove namespace unlock -unlock-key=@red.key red",

	"plugin deregister": "grove plugin deregister -version=v1.0.0 secret aws",
	"plugin info":       "grove plugin info -version=v1.0.0 secret aws",
	"plugin list":       "grove plugin list secret",
	"plugin register":   "grove plugin register -sha256=$SUM -command=aws-1.0.0 -version=v1.0.0 secret aws",
	"plugin reload":     "grove plugin reload -plugin=aws",
	"plugin status":     "grove plugin status",

	"identity add-team":      "grove identity add-team sales -issuer=Example",
	"identity add-person":    "grove identity add-person amy -group=team -passcodes=app",
	"identity alias add":     "grove identity alias add amy ldap amy.adams",
	"identity alias create":  "grove identity alias create ldap bob",
	"identity alias list":    "grove identity alias list amy",
	"identity alias remove":  "grove identity alias remove ldap amy.adams",
	"identity disable":       "grove identity disable ldap:amy",
	"identity enable":        "grove identity enable ldap:amy",
	"identity entity create": "grove identity entity create amy -policy=reader -metadata=team=shop",
	"identity entity delete": "grove identity entity delete amy",
	"identity entity list":   "grove identity entity list -search=amy",
	"identity entity read":   "grove identity entity read amy",
	"identity entity update": "grove identity entity update ldap:amy -name=amy",
	"identity group add":     "grove identity group add shop amy bob",
	"identity group create":  "grove identity group create shop -policy=shop-admin",
	"identity group delete":  "grove identity group delete shop",
	"identity group link":    "grove identity group link engineers ldap engineering",
	"identity group list":    "grove identity group list -entity=amy",
	"identity group read":    "grove identity group read shop",
	"identity group remove":  "grove identity group remove shop bob",
	"identity group unlink":  "grove identity group unlink engineers",
	"identity group update":  "grove identity group update shop -policy=shop-admin -policy=reader",
	"identity lookup":        "grove identity lookup ldap amy",
	"identity merge":         "grove identity merge github:amy-a -into=amy",
	"incident show":          "grove incident show -method=github -since=36h",
	"incident contain":       "grove incident contain breach -method=github",
	"incident end":           "grove incident end breach -spare=9f3c51a07be2d846",
	"incident release":       "grove incident release breach",
	"incident list":          "grove incident list",
	"identity offboard":      "grove identity offboard amy -disable -dry-run",
	"identity prune":         "grove identity prune -unused-for=90d -dry-run",
	"identity show":          "grove identity show ldap:amy",

	"kv copy":              "grove kv copy -recursive secret/staging secret/preview",
	"kv delete":            "grove kv delete -mount=secret -versions=1,2 shop/database",
	"kv destroy":           "grove kv destroy -mount=secret -versions=1 shop/database",
	"kv enable-versioning": "grove kv enable-versioning legacy",
	"kv erase":             "grove kv erase -recursive -dry-run secret/preview",
	"kv get":               "grove kv get -mount=secret -field=password shop/database",
	"kv list":              "grove kv list -mount=secret shop",
	"kv metadata delete":   "grove kv metadata delete -mount=secret shop/database",
	"kv metadata get":      "grove kv metadata get -mount=secret shop/database",
	"kv metadata patch":    "grove kv metadata patch -mount=secret -custom-metadata=owner=payments shop/database",
	"kv metadata put":      "grove kv metadata put -mount=secret -max-versions=20 -cas-required shop/database",
	"kv move":              "grove kv move -recursive -dry-run secret/shop secret/retail/shop",
	"kv patch":             "grove kv patch -mount=secret shop/database password=@password.txt",
	"kv put":               "grove kv put -mount=secret shop/database user=shop password=@password.txt",
	"kv rollback":          "grove kv rollback -mount=secret -version=2 shop/database",
	"kv scan":              "grove kv scan -mount=secret shop",
	"kv undelete":          "grove kv undelete -mount=secret -versions=2 shop/database",
	"kv wait":              "grove kv wait -mount=secret -after-version=3 -format=json shop/database",

	"lease lookup":       "grove lease lookup database/creds/app/NQsGPYMXUxOH4h1yE8Tqn2TZ",
	"certificate list":   "grove certificate list -name=example.com -expires-within=30d -revoked=false",
	"certificate revoke": "grove certificate revoke pki 3f:0a:91:5c",

	"customer add-keys":    `grove customer add-keys -filter='role == "api-key"' -trust-metadata -plan=free`,
	"customer issue":       "grove customer issue acme initech",
	"customer setup":       "grove customer setup shop -plan=free=1000 -plan=pro=100000",
	"customer delete":      "grove customer delete initech",
	"customer list":        "grove customer list -min-used-percent=80 -sort=-used_percent",
	"customer plan delete": "grove customer plan delete trial",
	"customer plan list":   "grove customer plan list",
	"customer plan read":   "grove customer plan read pro",
	"customer plan write":  "grove customer plan write pro requests=100000 max_keys=10 rate=20",
	"customer read":        "grove customer read initech",
	"customer usage":       "grove customer usage -month=previous -csv",
	"customer write":       "grove customer write initech plan=pro",

	"lease renew":  "grove lease renew database/creds/app/NQsGPYMXUxOH4h1yE8Tqn2TZ",
	"lease revoke": "grove lease revoke -prefix database/creds/app",

	"operator slow-requests":             "grove operator slow-requests",
	"operator diagnose":                  "grove operator diagnose -skip=archive,drill",
	"operator check":                     "grove operator check",
	"operator generate-root":             "grove operator generate-root -data-dir=/var/lib/grove",
	"operator switch affected":           "grove operator switch affected creators",
	"operator switch disable":            "grove operator switch disable creators",
	"operator switch enable":             "grove operator switch enable creators",
	"operator switch list":               "grove operator switch list",
	"operator delegation affected":       "grove operator delegation affected",
	"operator delegation disable":        "grove operator delegation disable",
	"operator delegation enable":         "grove operator delegation enable",
	"operator delegation status":         "grove operator delegation status",
	"operator memory":                    "grove operator memory -budget=2GiB",
	"operator init":                      "grove operator init",
	"operator join-token":                "grove operator join-token -ttl=1h",
	"operator key-status":                "grove operator key-status",
	"operator rotate":                    "grove operator rotate",
	"print token":                        "grove print token",
	"operator members":                   "grove operator members",
	"operator unseal":                    "grove operator unseal",
	"operator seal":                      "grove operator seal",
	"operator rotate-keys":               "grove operator rotate-keys -init -verify -key-shares=5 -key-threshold=3",
	"operator rekey":                     "grove operator rekey -key-shares=5 -key-threshold=3",
	"operator rotate-ca":                 "grove operator rotate-ca",
	"operator seal-key":                  "grove operator seal-key -data-dir=/var/lib/grove",
	"operator take-over":                 "grove operator take-over",
	"operator step-down":                 "grove operator step-down",
	"operator raft autopilot get-config": "grove operator raft autopilot get-config",
	"operator raft autopilot set-config": "grove operator raft autopilot set-config -cleanup-dead-servers=true " +
		"-dead-server-last-contact-threshold=24h -min-quorum=3",
	"operator raft autopilot state":    "grove operator raft autopilot state",
	"operator raft join":               "grove operator raft join https://grove1.example:8200",
	"operator raft list-peers":         "grove operator raft list-peers",
	"operator raft promote":            "grove operator raft promote grove3",
	"operator raft demote":             "grove operator raft demote grove3",
	"operator raft remove-peer":        "grove operator raft remove-peer grove3",
	"operator raft set-aside":          "grove operator raft set-aside -config=/etc/grove",
	"operator raft write-peers":        "grove operator raft write-peers -config=/etc/grove grove1=10.0.0.1:8201",
	"operator archive enable":          "grove operator archive enable s3://backups/archive -retention=168h",
	"operator archive disable":         "grove operator archive disable",
	"operator archive drill":           "grove operator archive drill -every=24h",
	"operator archive recover mount":   "grove operator archive recover mount -time=2027-03-01T14:30:00Z -dry-run auth/userpass",
	"operator archive recover policy":  "grove operator archive recover policy -time=2027-03-01T14:30:00Z shop",
	"operator archive recover role":    "grove operator archive recover role -time=2027-03-01T14:30:00Z auth/token/roles/ci",
	"operator archive recover secrets": "grove operator archive recover secrets -time=2027-03-01T14:30:00Z -dry-run shop/payments/",
	"operator archive restore":         "grove operator archive restore -time=2027-03-01T14:30:00Z -dry-run",
	"operator archive status":          "grove operator archive status",
	"operator standby demote":          "grove operator standby demote",
	"operator standby promote":         "grove operator standby promote",
	"operator standby rejoin":          "grove operator standby rejoin -keys-file=-",
	"operator standby switchover":      "grove operator standby switchover -standby-token-file=- https://grove.b.example.com:8200",
	"operator standby revoke-roots":    "grove operator standby revoke-roots -self",
	"operator standby status":          "grove operator standby status",
	"operator archive timelines":       "grove operator archive timelines s3://backups/archive -keys-file=-",
	"operator standby follow":          "grove operator standby follow s3://backups/archive -keys-file=-",
	"operator raft snapshot list":      "grove operator raft snapshot list s3://backups/grove/",
	"operator raft snapshot schedules": "grove operator raft snapshot schedules",
	"operator rotate-seal-key":         "grove operator rotate-seal-key",
	"operator seal-status":             "grove operator seal-status",
	"operator raft snapshot inspect":   "grove operator raft snapshot inspect backup.snap",
	"operator raft snapshot restore":   "grove operator raft snapshot restore backup.snap",
	"operator raft snapshot save":      "grove operator raft snapshot save backup.snap",

	"path-help": "grove path-help auth/token/create",

	"quota config":             "grove quota config enable_rate_limit_response_headers=true",
	"quota lease-count delete": "grove quota lease-count delete web",
	"quota lease-count list":   "grove quota lease-count list",
	"quota lease-count read":   "grove quota lease-count read web",
	"quota lease-count write":  "grove quota lease-count write web path=auth/approle role=web max_leases=1000",
	"quota rate-limit delete":  "grove quota rate-limit delete shop",
	"quota rate-limit list":    "grove quota rate-limit list",
	"quota rate-limit read":    "grove quota rate-limit read shop",
	"quota rate-limit write": "grove quota rate-limit write shop path='app/shop/*' rate=600 interval=1m " +
		"group_by=token_then_ip",

	"policy delete": "grove policy delete ci",
	"policy fmt":    "grove policy fmt ci.hcl",
	"policy list":   "grove policy list",
	"policy read":   "grove policy read ci",
	"policy test":   "grove policy test -policy=ci read secret/data/ci/deploy",
	"policy usage":  "grove policy usage -draft=ci.hcl ci /var/log/grove",
	"policy write":  "grove policy write ci ci.hcl",

	"token budget":       "grove token budget -requests=20000 -accessor fSFDDbwrfN8BL0mbLMd8Evxl",
	"token capabilities": "grove token capabilities auth/token/create",
	"token why":          "grove token why read secret/data/shop/db",
	"token create":       "grove token create -policy=ci -ttl=1h -use-limit=3 -metadata=owner=team-a",
	"token list":         `grove token list -filter='meta.owner=="team-a"' -sort=expires`,
	"token lock": `grove token lock team-a -filter='meta.owner=="team-a"' ` +
		`-until=monday -reason=audit`,
	"token locks":       "grove token locks",
	"token unlock":      "grove token unlock team-a",
	"token lookup":      "grove token lookup -accessor fSFDDbwrfN8BL0mbLMd8Evxl",
	"token import":      "grove token import -role=customer -dry-run keys.csv",
	"token usage":       "grove token usage fSFDDbwrfN8BL0mbLMd8Evxl",
	"token renew":       "grove token renew -increment=1h",
	"token revoke":      "grove token revoke -accessor fSFDDbwrfN8BL0mbLMd8Evxl",
	"token rotate":      "grove token rotate -overlap=24h -accessor fSFDDbwrfN8BL0mbLMd8Evxl",
	"token report-leak": "grove token report-leak example_0123456789ABCDEFGHIJKLMNOPQRSTUV1e0FAP",
	"token tree":        "grove token tree -path=auth/ci",

	"bench":   "grove bench create lookup -clients=32 -duration=10s",
	"delete":  "grove delete auth/ci/role/deploy",
	"events":  "grove events -types=token.revoked,token.expired",
	"list":    "grove list auth/ci/role",
	"debug":   "grove debug -duration=1m -output=bundle.tar.gz",
	"monitor": "grove monitor -log-level=debug",
	"man":     "grove man dist/man",
	"login":   "grove login -method=userpass username=amy",
	"patch":   "grove patch secret/metadata/shop/database max_versions=20",
	"read":    "grove read auth/ci/role/deploy/role-id",
	"server":  "grove server -dev -dev-nodes=3",
	"status":  "grove status -format=json",
	"undo":    "grove undo 3f2b8c1e-7a4d-4e9b-b0c6-5d1f2a3e4b5c",
	"top":     "grove top -interval=2s",
	"unwrap":  "grove unwrap hvs.fSFDDbwrfN8BL0mbLMd8Evxl",
	"version": "grove version",
	"write":   "grove write auth/ci/role/deploy token_policies=ci token_ttl=15m",
}

// addHelpTexts sets the descriptions and examples of all subcommands of c, recursively.
func addHelpTexts(c *cobra.Command, path string) {
	for _, sub := range c.Commands() {
		name := path + sub.Name()
		if text := examples[name]; text != "" {
			sub.Example = "  " + text
		}
		sub.Long = cmp.Or(sub.Long, descriptions[name])
		if taught := taughtInstead[name]; taught != "" {
			sub.Long = cmp.Or(sub.Long, sub.Short+".") + "\n\nThe manual uses `grove " + taught + "` for this job."
		}
		addHelpTexts(sub, name+" ")
	}
}

// newMan returns the hidden command that generates manual pages for packages. SOURCE_DATE_EPOCH, if
// set, gives their date.
func newMan(env *process.Env) *cobra.Command {
	return &cobra.Command{
		Use: "man DIR", Short: "Write the manual pages into a folder", Args: cobra.ExactArgs(1), Hidden: true,
		RunE: func(c *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return fmt.Errorf("manual pages: %w", err)
			}
			root := NewRoot(env)
			root.DisableAutoGenTag = true
			header := &doc.GenManHeader{Section: "1", Source: "Grove " + env.Version, Manual: "Grove"}
			if err := doc.GenManTree(root, header, args[0]); err != nil {
				return fmt.Errorf("manual pages: %w", err)
			}
			return nil
		},
	}
}
