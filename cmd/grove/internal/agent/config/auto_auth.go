package config

import (
	"cmp"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/internal/awslogin"
)

// MethodType names a way to get a token.
type MethodType string

// The methods of auto_auth.
const (
	AppRole    MethodType = "approle"
	AWS        MethodType = "aws"
	Cert       MethodType = "cert"
	JWT        MethodType = "jwt"
	Kubernetes MethodType = "kubernetes"
	TokenFile  MethodType = "token_file"
)

// Method describes the login.
type Method struct {
	Type                   MethodType
	Namespace, MountPath   string
	WrapTTL                time.Duration
	MinBackoff, MaxBackoff time.Duration
	// OutageBackoff takes the place of MaxBackoff while the server is away, and a token needs its replacement.
	OutageBackoff time.Duration
	ExitOnError   bool

	Role         string
	RoleIDFile   string
	RoleID       string     // without RoleIDFile
	Credential   Credential // the secret ID, JWT or token
	WrappingPath string     // the creation path of a wrapped secret ID
	AWS          awslogin.Options
	// Variables holds the TLS files of a login by certificate, which override the environment.
	Variables map[string]string
	// KeepsCertificate is reload = false: the certificate of the start stays in use.
	KeepsCertificate bool

	ReadPeriod        time.Duration // of a JWT or certificate between two logins; 0: never
	FollowsCredential bool          // logs in again when that read finds a new one
}

// Credential is a file with a secret.
type Credential struct {
	Path         string
	Value        string // the secret itself, without Path
	Remove       bool   // deletes the file after reading it
	RemoveTarget bool   // deletes the target of a link instead of the link
}

// NoPermissions is the mode 0000, because the zero value means that no mode is configured. Its bit has no
// effect on a file.
const NoPermissions = fs.ModeIrregular

// File is a file that the agent writes.
type File struct {
	Path        string
	Mode        fs.FileMode // 0: that of the existing file, or the default for a new one
	User, Group string
	CreateDirs  bool
	Backup      bool
}

// Sink is a file that gets each new token.
type Sink struct {
	File
	SetsMode   bool // Mode is not merely the default
	WrapTTL    time.Duration
	Encryption *Encryption // nil for a readable token
}

// DefaultSinkMode is the mode of a sink before the umask applies.
const DefaultSinkMode = 0o640

// Encryption describes how a sink is encrypted for the application.
type Encryption struct {
	PublicKeyFile    string
	DerivesKey       bool
	AAD, AADVariable string // the variable, if named, replaces the text
}

// ServiceAccountToken is the file in which a pod finds its JWT.
const ServiceAccountToken = "/var/run/secrets/kubernetes.io/serviceaccount/token"

func decodeAutoAuth(b *block, r *Rendering) (method *Method, sinks []Sink) {
	for _, sink := range b.labeled("sink", "sinks") {
		sinks = append(sinks, decodeSink(sink))
	}
	methods := b.labeled("method")
	if len(methods) != 1 {
		b.fail("method", "got %d blocks, want one", len(methods))
		return nil, nil
	}
	setsMin, setsMax := methods[0].has("min_backoff"), methods[0].has("max_backoff")
	method = decodeMethod(methods[0])
	method.FollowsCredential = b.boolean("enable_reauth_on_new_credentials", false)
	if setsMin {
		r.MinBackoff = method.MinBackoff
	}
	if method.OutageBackoff = max(method.MinBackoff, 2*time.Second); setsMax {
		r.MaxBackoff, method.OutageBackoff = method.MaxBackoff, method.MaxBackoff
	}
	return method, sinks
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
	m.Namespace = b.text("namespace")
	switch c := b.merged("config"); m.Type {
	case AppRole:
		m.RoleIDFile, m.WrappingPath = c.required("role_id_file_path"), c.text("secret_id_response_wrapping_path")
		m.Credential.Path = c.text("secret_id_file_path")
		m.Credential.Remove = c.boolean("remove_secret_id_file_after_reading", true)
	case AWS:
		m.Role, m.AWS = c.text("role"), decodeAWS(c)
	case Cert:
		m.Role = c.text("name")
		m.Variables = map[string]string{
			"CACERT": c.text("ca_cert"), "CLIENT_CERT": c.text("client_cert"),
			"CLIENT_KEY": c.text("client_key"),
		}
		period, setsReload := c.duration("reload_period", time.Minute), c.has("reload")
		if m.KeepsCertificate = !c.boolean("reload", true); setsReload && !m.KeepsCertificate {
			m.ReadPeriod = period
		}
	case JWT:
		m.Role = c.text("role")
		m.Credential = Credential{
			Path: c.required("path"), Remove: c.boolean("remove_jwt_after_reading", true),
			RemoveTarget: c.boolean("remove_jwt_follows_symlinks", false),
		}
		if m.ReadPeriod = time.Minute; m.Credential.Remove {
			m.ReadPeriod = 500 * time.Millisecond
		}
		m.ReadPeriod = c.duration("jwt_read_period", m.ReadPeriod)
	case Kubernetes:
		m.Role, m.Credential.Path = c.required("role"), cmp.Or(c.text("token_path"), ServiceAccountToken)
	case TokenFile:
		if m.Credential.Path = c.required("token_file_path"); m.WrapTTL > 0 {
			b.fail("wrap_ttl", "token_file has no login to wrap: set wrap_ttl on the sink")
		}
	default:
		b.fail("type", "got %q, want approle, aws, cert, jwt, kubernetes or token_file", b.label)
	}
	return m
}

func decodeAWS(c *block) awslogin.Options {
	if kind := c.required("type"); kind != "iam" && kind != "" {
		c.fail("type", "got %q, but the agent has only iam: a login by EC2 document needs Vault's agent", kind)
	}
	c.ignore("each login looks for the current credentials", "credential_poll_interval")
	o := awslogin.Options{
		Region: c.text("region"), ServerID: c.text("header_value"),
		AccessKey: c.text("access_key"), SecretKey: c.text("secret_key"), SessionToken: c.text("session_token"),
	}
	if err := o.Validate(); err != nil {
		c.fail("access_key", "%v", err)
	}
	return o
}

func decodeSink(b *block) Sink {
	if !strings.EqualFold(b.label, "file") {
		b.fail("type", "got %q, want file", b.label)
	}
	c := b.merged("config")
	mode := c.exactMode("mode")
	return Sink{SetsMode: mode != 0, WrapTTL: b.duration("wrap_ttl", 0), Encryption: decodeEncryption(b), File: File{
		Path: c.required("path"), Mode: cmp.Or(mode, DefaultSinkMode), CreateDirs: true,
		User: c.text("owner", "uid"), Group: c.text("group", "gid"),
	}}
}

func decodeEncryption(b *block) *Encryption {
	kind := b.text("dh_type")
	e := Encryption{PublicKeyFile: b.text("dh_path"), AAD: b.text("aad"), AADVariable: b.text("aad_env_var")}
	switch {
	case kind == "" && e == Encryption{}:
		if derives, err := strconv.ParseBool(cmp.Or(b.text("derive_key"), "false")); derives || err != nil {
			b.warn("derive_key", `ignored, and the token is written in clear: encryption needs dh_type = "curve25519" and dh_path`)
		}
		return nil
	case kind != "curve25519":
		b.fail("dh_type", "got %q, but an encrypted sink needs curve25519", kind)
	case e.PublicKeyFile == "":
		b.fail("dh_path", "dh_type needs this option")
	}
	e.DerivesKey = b.boolean("derive_key", false)
	return &e
}
