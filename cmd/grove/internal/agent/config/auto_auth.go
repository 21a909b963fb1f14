package config

import (
	"cmp"
	"io/fs"
	"strings"
	"time"
)

// MethodType names a way to get a token.
type MethodType string

// The methods of auto_auth.
const (
	AppRole    MethodType = "approle"
	Cert       MethodType = "cert"
	JWT        MethodType = "jwt"
	Kubernetes MethodType = "kubernetes"
	TokenFile  MethodType = "token_file"
)

// Method describes the login.
type Method struct {
	Type                   MethodType
	MountPath              string
	WrapTTL                time.Duration
	MinBackoff, MaxBackoff time.Duration
	ExitOnError            bool

	Role         string
	RoleIDFile   string
	Credential   Credential // the secret ID, JWT or token
	WrappingPath string     // the creation path of a wrapped secret ID
	// Variables holds the TLS files of a login by certificate, which override the environment.
	Variables map[string]string
}

// Credential is a file with a secret.
type Credential struct {
	Path         string
	Remove       bool // deletes the file after reading it
	RemoveTarget bool // deletes the target of a link instead of the link
}

// File is a file that the agent writes.
type File struct {
	Path        string
	Mode        fs.FileMode // 0: that of the existing file, or 0644
	User, Group string
	CreateDirs  bool
	Backup      bool
}

// Sink is a file that gets each new token.
type Sink struct {
	File
	WrapTTL time.Duration
}

const serviceAccountToken = "/var/run/secrets/kubernetes.io/serviceaccount/token"

func decodeAutoAuth(b *block) (method *Method, sinks []Sink) {
	for _, sink := range b.labeled("sink", "sinks") {
		sinks = append(sinks, decodeSink(sink))
	}
	methods := b.labeled("method")
	if len(methods) != 1 {
		b.fail("method", "got %d blocks, want one", len(methods))
		return nil, nil
	}
	return decodeMethod(methods[0]), sinks
}

func decodeMethod(b *block) *Method {
	m := &Method{
		Type: MethodType(strings.ToLower(b.label)), WrapTTL: b.duration("wrap_ttl", 0),
		MinBackoff: b.duration("min_backoff", time.Second), ExitOnError: b.boolean("exit_on_err", false),
	}
	m.MountPath = strings.Trim(cmp.Or(b.text("mount_path"), "auth/"+string(m.Type)), "/")
	if m.MaxBackoff = b.duration("max_backoff", max(m.MinBackoff, 30*time.Second)); m.MaxBackoff < m.MinBackoff {
		b.fail("max_backoff", "must not be less than min_backoff, which is %s", m.MinBackoff)
	}
	if err := CheckNamespace(b.text("namespace")); err != nil {
		b.fail("namespace", "%v", err)
	}
	switch c := b.merged("config"); m.Type {
	case AppRole:
		m.RoleIDFile, m.WrappingPath = c.required("role_id_file_path"), c.text("secret_id_response_wrapping_path")
		m.Credential.Path = c.text("secret_id_file_path")
		m.Credential.Remove = c.boolean("remove_secret_id_file_after_reading", true)
	case Cert:
		m.Role = c.text("name")
		m.Variables = map[string]string{
			"CACERT": c.text("ca_cert"), "CLIENT_CERT": c.text("client_cert"),
			"CLIENT_KEY": c.text("client_key"),
		}
		c.remove("reload", "reload_period") // the agent always rereads the files
	case JWT:
		m.Role = c.text("role")
		m.Credential = Credential{
			Path: c.required("path"), Remove: c.boolean("remove_jwt_after_reading", true),
			RemoveTarget: c.boolean("remove_jwt_follows_symlinks", false),
		}
		c.ignore("the agent reads the file at each login", "jwt_read_period")
	case Kubernetes:
		m.Role, m.Credential.Path = c.required("role"), cmp.Or(c.text("token_path"), serviceAccountToken)
	case TokenFile:
		if m.Credential.Path = c.required("token_file_path"); m.WrapTTL > 0 {
			b.fail("wrap_ttl", "token_file has no login to wrap: set wrap_ttl on the sink")
		}
	default:
		b.fail("type", "got %q, want approle, cert, jwt, kubernetes or token_file", b.label)
	}
	return m
}

func decodeSink(b *block) Sink {
	if !strings.EqualFold(b.label, "file") {
		b.fail("type", "got %q, want file", b.label)
	}
	for _, key := range []string{"dh_type", "dh_path", "aad", "aad_env_var"} {
		if b.text(key) != "" {
			b.fail(key, "the agent does not encrypt sinks: protect the token with wrap_ttl or mode")
		}
	}
	c := b.merged("config")
	return Sink{WrapTTL: b.duration("wrap_ttl", 0), File: File{
		Path: c.required("path"), Mode: cmp.Or(c.mode("mode"), 0o640), CreateDirs: true,
		User: c.text("owner", "uid"), Group: c.text("group", "gid"),
	}}
}
