// Package kubernetes implements Vault's login method for Kubernetes workloads. The TokenReview API
// authenticates a service account token, and a role lists the service accounts that may log in.
//
// A rejected token, an unknown role and a mismatch between the two all produce the same 403 after
// the same review. So clients cannot discover roles or their bindings. The exception is a role with
// a namespace selector: if the account passes all other checks, a second request fetches the labels
// of its namespace.
//
// Storage:
//
//	config     the Kubernetes API server, with the reviewer's token sealed
//	role/NAME  a role; names are lower case
//
// Each forged token costs the API server at most one review. With pem_keys, the node rejects it
// without a review. The three TokenReview structs are declared here, because k8s.io/api depends on
// about 30 modules.
package kubernetes

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/folder"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/internal/detach"
)

// method implements engine.Method.
type method struct {
	servers    *remote.Pool
	accountDir string // the service account directory of this node's pod
	files      detach.Detacher
}

// defaultAccountDir is where Kubernetes mounts the service account of a pod.
const defaultAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

// New returns the Kubernetes login method.
func New() engine.Method {
	return &method{servers: remote.NewPool("the Kubernetes API"), accountDir: defaultAccountDir}
}

type ops = map[engine.Operation]engine.Handler

// Paths implements engine.Method.
func (m *method) Paths() []engine.Path {
	return []engine.Path{
		{
			Pattern: "login", Login: true, Fields: engine.Fields{"role": engine.Text, "jwt": engine.Text},
			Ops: ops{engine.Write: m.login},
		},
		{Pattern: "config", Schema: configSchema, Ops: ops{engine.Read: readConfig, engine.Write: m.writeConfig}},
		{Pattern: "role", Ops: ops{engine.List: folder.List("role/")}},
		{
			Pattern: "role/{name}", Name: engine.LowerCase, Schema: roleSchema, Exists: folder.Exists("role/", roleName),
			Ops: ops{engine.Read: readRole, engine.Write: writeRole, engine.Delete: folder.Delete("role/", roleName)},
		},
	}
}
