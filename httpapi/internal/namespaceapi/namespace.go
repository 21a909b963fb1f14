package namespaceapi

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

// withoutSlashes lets policies see one spelling of a name.
func withoutSlashes(_ *request.Context, name string) (string, int) {
	return strings.Trim(name, "/"), request.CaseSensitive
}

// findChild returns the name in the path, and the child that has it or nil.
func findChild(rq *request.Context) (name string, n *namespace.Namespace, err error) {
	if name = strings.Trim(rq.Fields.Text("path"), "/"); strings.Contains(name, "/") {
		return "", nil, apierror.BadRequest("the name %.200q has a slash: address the parent namespace with "+
			"the header X-Vault-Namespace or before sys/, and name only its child", name)
	}
	return name, rq.State.Namespaces.Child(rq.Namespace.ID, name), nil
}

func describe(n *namespace.Namespace) map[string]any {
	metadata := n.Metadata
	if metadata == nil {
		metadata = map[string]string{}
	}
	return map[string]any{
		"id": n.ID, "uuid": uuidOf(n.ID), "path": n.Path, "custom_metadata": metadata, "locked": n.HasLock(),
		"tainted": false,
	}
}

// uuidOf derives the second ID that OpenBao's clients expect. Clients store it, so never change the formula.
func uuidOf(id namespace.ID) string {
	sum := sha256.Sum256([]byte("namespace " + id))
	return tokencrypto.FormatUUID([16]byte(sum[:16]))
}

func list(rq *request.Context) (*wire.Response, error) { return listChildren(rq, describe) }

func listChildren(rq *request.Context, describe func(*namespace.Namespace) map[string]any) (*wire.Response, error) {
	var keys []string
	info := map[string]any{}
	rq.State.Namespaces.Children(rq.Namespace.ID, func(n *namespace.Namespace) bool {
		keys, info[n.Name()+"/"] = append(keys, n.Name()+"/"), describe(n)
		return true
	})
	if len(keys) == 0 {
		return nil, apierror.ErrNotFound
	}
	return wire.System(map[string]any{"keys": keys, "key_info": info}), nil
}

func read(rq *request.Context) (*wire.Response, error) {
	switch _, n, err := findChild(rq); {
	case err != nil:
		return nil, err
	case n == nil:
		return nil, apierror.ErrNotFound
	default:
		return wire.System(describe(n)), nil
	}
}

// mergeMetadata applies the field custom_metadata to a copy of base. With removes, null deletes a key.
func mergeMetadata(rq *request.Context, base map[string]string, removes bool) (map[string]string, error) {
	merged := map[string]string{}
	maps.Copy(merged, base)
	for key, value := range rq.Fields.Object("custom_metadata") { // order: each key is independent, and the error names none
		if text, ok := value.(string); ok {
			merged[key] = text
		} else if value == nil && removes {
			delete(merged, key)
		} else {
			return nil, apierror.BadRequest("custom_metadata values must be strings")
		}
	}
	return merged, nil
}

// put creates a namespace, or replaces its metadata.
func put(rq *request.Context) (*wire.Response, error) {
	if rq.Fields.Text("seal") != "" {
		return nil, apierror.BadRequest("a namespace cannot have a seal of its own: the cluster's seal covers all")
	}
	name, n, err := findChild(rq)
	if err != nil {
		return nil, err
	}
	metadata, err := mergeMetadata(rq, nil, false)
	switch {
	case err != nil:
		return nil, err
	case n == nil:
		return create(rq, name, metadata)
	}
	return setMetadata(rq, *n, metadata)
}

func patch(rq *request.Context) (*wire.Response, error) {
	_, n, err := findChild(rq)
	switch {
	case err != nil:
		return nil, err
	case n == nil:
		return nil, request.ErrNoNamespace
	}
	base := n.Metadata
	if value, sent := rq.Input.Data["custom_metadata"]; !sent {
		return nil, apierror.BadRequest(`missing required field "custom_metadata"`)
	} else if value == nil {
		base = nil
	}
	metadata, err := mergeMetadata(rq, base, true)
	if err != nil {
		return nil, err
	}
	return setMetadata(rq, *n, metadata)
}

func setMetadata(rq *request.Context, n namespace.Namespace, metadata map[string]string) (*wire.Response, error) {
	c := &fsm.DescribeNamespace{Caller: rq.CommandCaller(), ID: n.ID, Metadata: metadata, Replaces: n.Metadata}
	n.Metadata = metadata
	return rq.CommitAndRespond(c, wire.System(describe(&n)))
}

func create(rq *request.Context, name string, metadata map[string]string) (*wire.Response, error) {
	if !namespace.ValidName(name) {
		return nil, apierror.BadRequest("%v",
			refusal.New(refusal.InvalidNamespaceName, namespace.MaxName, strings.Join(namespace.Reserved, ", ")))
	}
	c, err := creation(rq, name, metadata)
	if err != nil {
		return nil, err
	}
	if err := warnOfReachingPolicies(rq, name); err != nil {
		return nil, err
	}
	var shared []string
	rq.Scope().View(func(v fsm.ScopeView) { shared = v.SharedQuotas() })
	if len(shared) > 0 {
		rq.Warn("%s", request.DescribeSharedQuotas(shared...))
	}
	n := &namespace.Namespace{ID: c.ID, Path: rq.Namespace.Path + name + "/", Metadata: metadata}
	rs, err := rq.CommitAndRespond(c, wire.System(describe(n)))
	if err == nil {
		_ = rq.Node.WaitIndex(rq.Ctx, rq.Outcome.Index) // so that this node routes the client's next request
	}
	return rs, err
}

// creation generates the IDs, the policy and the token store of a new namespace.
func creation(rq *request.Context, name string, metadata map[string]string) (c *fsm.CreateNamespace, err error) {
	c = &fsm.CreateNamespace{Caller: rq.CommandCaller(), Name: name, Metadata: metadata}
	if c.ID, err = namespace.NewID(rq.Node.Rand); err != nil {
		return nil, err
	}
	if c.Default, err = acl.Parse(policy.Default, acl.NamespacePolicyText); err != nil {
		return nil, err
	}
	random := tokencrypto.Random{Source: rq.Node.Rand}
	var suffix [8]byte // longer than that of other mounts, because there may be many
	random.Fill(suffix[:])
	c.TokenStore = mount.Mount{
		Path: request.TokenMount, Type: "token", Accessor: "auth_token_" + hex.EncodeToString(suffix[:]),
		UUID: random.UUID(), Description: "token based credentials", TokenType: "default-service",
	}
	return c, random.Err
}

func remove(rq *request.Context) (*wire.Response, error) {
	if err := rq.State.RequireBarrier(); err != nil {
		return nil, err
	}
	_, n, err := findChild(rq)
	if err != nil {
		return nil, err
	}
	c := &fsm.DeleteNamespace{Caller: rq.CommandCaller(), Depth: callerDepth(rq), Retention: rq.Undo().Retention()}
	if n == nil {
		rq.Warn("requested namespace does not exist")
		return rq.CommitAndRespond(&fsm.UseToken{Caller: c.Caller}, wire.System(nil))
	}
	c.ID = n.ID
	plugins := rq.Node.PluginMountsIn(n.ID)
	rs, err := rq.CommitAndRespond(c, wire.System(map[string]any{"status": "deleted"}))
	if err == nil {
		rq.Outbound().AwaitDrain(plugins)
	}
	return rs, err
}
