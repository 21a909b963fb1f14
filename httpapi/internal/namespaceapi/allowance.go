package namespaceapi

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const allowancesPath = "sys/grove/namespace-allowances"

// AllowanceRoutes returns the routes with which the root namespace lets another one call guarded addresses and run
// plugins.
func AllowanceRoutes() []request.Route {
	fields := engine.Fields{"addresses": engine.Strings, "plugins": engine.Strings, "cas": engine.Text}
	return []request.Route{
		{Path: allowancesPath + request.OptionalSlash, Entrance: request.BySudo, Ops: request.Ops{
			acl.List: request.Read(listAllowances),
		}},
		{
			Path: allowancesPath + pathVar, Entrance: request.BySudo, Canonicalize: withoutSlashes,
			PlainFields: []string{"addresses", "plugins"}, Ops: request.Ops{
				acl.Read:   request.Read(request.With(findDescendant, readAllowance)),
				acl.Update: write(fields, request.With(findDescendant, writeAllowance)),
				acl.Delete: write(nil, request.With(findDescendant, deleteAllowance)),
			},
		},
	}
}

func findDescendant(rq *request.Context) (*namespace.Namespace, error) {
	if err := rq.State.RequireBarrier(); err != nil { // the path may name a newer namespace by now
		return nil, err
	}
	switch n := rq.State.Namespaces.Find(rq.Namespace, rq.Fields.Text("path")); {
	case n == nil:
		return nil, request.ErrNoNamespace
	case n.ID == namespace.Root:
		return nil, apierror.BadRequest("the root namespace has all rights of the nodes: name another one")
	default:
		return n, nil
	}
}

func describeAllowance(rq *request.Context, n *namespace.Namespace, own namespace.Allowance) map[string]any {
	inherited := rq.State.Namespaces.AllowanceOf(n.Parent)
	return map[string]any{
		"path": n.Path, "addresses": sortedSet(own.Addresses), "plugins": sortedSet(own.Plugins),
		"inherited_addresses": sortedSet(inherited.Addresses), "inherited_plugins": sortedSet(inherited.Plugins),
		"digest": digestOf(n.ID, own),
	}
}

// digestOf returns the value for the check-and-set of an allowance.
func digestOf(id namespace.ID, a namespace.Allowance) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %q %q", id, a.Addresses, a.Plugins))
	return hex.EncodeToString(sum[:16])
}

func sortedSet(texts []string) []string {
	return engine.OrEmpty(slices.Compact(slices.Sorted(slices.Values(texts))))
}

func listAllowances(rq *request.Context) (*wire.Response, error) {
	var keys []string
	info := map[string]any{}
	for _, n := range rq.State.Namespaces.Rows() {
		if !n.Deleted && !n.Allowance.IsZero() {
			keys, info[n.Path] = append(keys, n.Path), describeAllowance(rq, n, n.Allowance)
		}
	}
	if len(keys) == 0 {
		return nil, apierror.ErrNotFound
	}
	return wire.System(map[string]any{"keys": sortedSet(keys), "key_info": info}), nil
}

func readAllowance(rq *request.Context, n *namespace.Namespace) (*wire.Response, error) {
	return wire.System(describeAllowance(rq, n, n.Allowance)), nil
}

// writeAllowance replaces the lists that were sent. The command conflicts with any change since the check of cas.
func writeAllowance(rq *request.Context, n *namespace.Namespace) (*wire.Response, error) {
	if !rq.Fields.Has("addresses") && !rq.Fields.Has("plugins") {
		return nil, apierror.BadRequest("nothing to change: send addresses or plugins")
	}
	a := n.Allowance
	if rq.Fields.Has("cas") && rq.Fields.Text("cas") != digestOf(n.ID, a) {
		return nil, apierror.BadRequest("the allowance of %s has changed since it was read, and nothing was done: "+
			"read it again, and repeat the edit", n.Path)
	}
	if err := cmp.Or(setList(rq, "addresses", &a.Addresses, canonicalAddress),
		setList(rq, "plugins", &a.Plugins, canonicalPlugin)); err != nil {
		return nil, err
	}
	warnOfInherited(rq, n, a)
	return rq.CommitAndRespond(replaceAllowance(rq, n, a), wire.System(describeAllowance(rq, n, a)))
}

func deleteAllowance(rq *request.Context, n *namespace.Namespace) (*wire.Response, error) {
	warnOfInherited(rq, n, namespace.Allowance{})
	return nil, rq.Commit(replaceAllowance(rq, n, namespace.Allowance{}))
}

func replaceAllowance(rq *request.Context, n *namespace.Namespace, a namespace.Allowance) fsm.Command {
	return &fsm.AllowNamespace{Caller: rq.CommandCaller(), ID: n.ID, Allowance: a, Replaces: n.Allowance}
}

// warnOfInherited tells an operator who withdraws something that an ancestor's entries still hold.
func warnOfInherited(rq *request.Context, n *namespace.Namespace, next namespace.Allowance) {
	inherited, kept := rq.State.Namespaces.AllowanceOf(n.Parent), slices.Concat(next.Addresses, next.Plugins)
	withdrawn := func(entry string) bool { return !slices.Contains(kept, entry) }
	if !inherited.IsZero() && slices.ContainsFunc(slices.Concat(n.Allowance.Addresses, n.Allowance.Plugins), withdrawn) {
		rq.Advise("the namespace still inherits from its ancestors: %s",
			request.ListNames(sortedSet(slices.Concat(inherited.Addresses, inherited.Plugins))))
	}
}

// setList replaces a list by the canonical entries of a field, if that was sent.
func setList(
	rq *request.Context, field string, list *[]string, canonical func(*request.Context, string) (string, error),
) error {
	sent := rq.Fields.Strings(field)
	if !rq.Fields.Has(field) {
		return nil
	} else if len(sent) > namespace.MaxAllowed {
		return apierror.BadRequest("%s may have %d entries, not %d", field, namespace.MaxAllowed, len(sent))
	}
	var entries []string
	for _, text := range sent {
		entry, err := canonical(rq, strings.TrimSpace(text))
		if err != nil {
			return err
		}
		entries = append(entries, entry)
	}
	*list = slices.Compact(slices.Sorted(slices.Values(entries)))
	return nil
}

func canonicalAddress(_ *request.Context, text string) (string, error) {
	d, err := remote.ParseDestination(text)
	if err != nil {
		return "", apierror.BadRequest("addresses: %v", err)
	}
	return d.String(), nil
}

func canonicalPlugin(rq *request.Context, text string) (string, error) {
	typ, name, _ := strings.Cut(text, "/")
	r := catalog.Ref{Type: catalog.Type(typ), Name: name}
	if r.Check() != nil {
		return "", apierror.BadRequest("plugins: %.200q is not auth/NAME, database/NAME or secret/NAME", text)
	}
	if len(rq.Scope().PluginCatalog().Versions(r.Type, name)) == 0 {
		rq.Warn("the catalog has no %s: the entry applies once one is registered", r)
	}
	return catalog.AllowedName(r.Type, name), nil
}
