package plugin

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
)

// Kind is the type of a plugin, as Vault's catalog names it.
type Kind string

// The kinds of plugins.
const (
	Auth     Kind = "auth"
	Secret   Kind = "secret"
	Database Kind = "database"
)

// Binary is what the runner needs of a registration.
type Binary struct {
	Name, Version string // for messages, logs and Status
	Command       string // the name of a file in the directory
	Args          []string
	Env           []string // KEY=value
	SHA256        string   // in hexadecimal
	// Generation tells otherwise equal registrations apart, so that a reload starts a new process.
	Generation uint64
}

// Equal reports whether b and other may share a process.
func (b Binary) Equal(other Binary) bool {
	return b.Name == other.Name && b.Version == other.Version && b.Command == other.Command &&
		strings.EqualFold(b.SHA256, other.SHA256) && b.Generation == other.Generation &&
		slices.Equal(b.Args, other.Args) && slices.Equal(b.Env, other.Env)
}

// Validate refuses a registration that could never start. It does not look at the directory.
func (b Binary) Validate() error {
	if err := validateCommand(b.Command); err != nil {
		return err
	}
	if sum, err := hex.DecodeString(b.SHA256); err != nil || len(sum) != sha256.Size {
		return fsm.Errorf(fsm.Invalid, "sha256 must be 64 hexadecimal digits, as sha256sum prints them")
	}
	if slices.ContainsFunc(slices.Concat(b.Args, b.Env), func(s string) bool { return strings.Contains(s, "\x00") }) {
		return fsm.Errorf(fsm.Invalid, "args and env must not contain a NUL byte")
	}
	for i, entry := range b.Env {
		name, _, ok := strings.Cut(entry, "=")
		if !ok || name == "" {
			return fsm.Errorf(fsm.Invalid, "entry %d of env must have the form KEY=value", i+1) // it may be a secret
		}
		if slices.Contains(reservedVariables, name) {
			return fsm.Errorf(fsm.Invalid, "env must not set %s: it belongs to the handshake with the plugin", name)
		}
	}
	return nil
}

func validateCommand(command string) error {
	if command == "" || command == "." || command == ".." || strings.ContainsAny(command, "/\x00") {
		return fsm.Errorf(fsm.Invalid, "command %.128q must be the name of a file in plugin_directory, without a folder",
			command)
	}
	return nil
}

// The cookies by which plugins recognize their host. Each kind ignores the cookie of the other.
const (
	backendCookieName  = "VAULT_BACKEND_PLUGIN"
	backendCookie      = "6669da05-b1c8-4f49-97d9-c8e5bed98e20"
	databaseCookieName = "VAULT_DATABASE_PLUGIN"
	databaseCookie     = "926a0820-aea2-be28-51d6-83cdf00e8edb"
)

// reservedVariables would break the handshake if a registration set them.
var reservedVariables = []string{
	backendCookieName, databaseCookieName,
	"PLUGIN_CLIENT_CERT", "PLUGIN_PROTOCOL_VERSIONS", "PLUGIN_MULTIPLEX_GRPC", "PLUGIN_MIN_PORT", "PLUGIN_MAX_PORT",
	"PLUGIN_UNIX_SOCKET_DIR", "PLUGIN_UNIX_SOCKET_GROUP",
	"VAULT_PLUGIN_AUTOMTLS_ENABLED", "BAO_PLUGIN_AUTOMTLS_ENABLED", "VAULT_PLUGIN_METADATA_MODE", "BAO_PLUGIN_METADATA_MODE",
}

// inheritedPrefixes select the variables of the server that a plugin gets. They tell where the node runs, and hold
// no secret. Any other one may be, or lead to, a credential of the seal or of a cloud: so does HOME.
var inheritedPrefixes = []string{
	"PATH=", "TZ=", "KUBERNETES_SERVICE_HOST=", "KUBERNETES_SERVICE_PORT=", "KUBERNETES_SERVICE_PORT_HTTPS=",
	"KUBERNETES_PORT=", "KUBERNETES_PORT_443_TCP",
}

// environment returns the variables of a process, without those that go-plugin adds. Later entries
// take precedence. Older plugins put their socket into TMPDIR.
func (b Binary) environment(tempDir, serverVersion string) []string {
	env := []string{"TMPDIR=" + tempDir, "VAULT_VERSION=" + serverVersion, "BAO_VERSION=" + serverVersion}
	for _, entry := range os.Environ() {
		if slices.ContainsFunc(inheritedPrefixes, func(prefix string) bool { return strings.HasPrefix(entry, prefix) }) {
			env = append(env, entry)
		}
	}
	return slices.Concat(env, b.Env, []string{
		databaseCookieName + "=" + databaseCookie,
		"VAULT_PLUGIN_AUTOMTLS_ENABLED=true", "BAO_PLUGIN_AUTOMTLS_ENABLED=true",
		"VAULT_PLUGIN_METADATA_MODE=false", "BAO_PLUGIN_METADATA_MODE=false",
	})
}

func (b Binary) label() string { return strings.TrimSpace(b.Name + " " + b.Version) }
