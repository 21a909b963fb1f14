package pluginapi

import (
	"encoding/hex"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// supported is the deprecation status of every built-in engine.
const supported = "supported"

// listEntry is a row of the list "detailed".
type listEntry struct {
	Type              catalog.Type `json:"type"`
	Name              string       `json:"name"`
	Version           string       `json:"version"`
	Builtin           bool         `json:"builtin"`
	SHA256            string       `json:"sha256,omitempty"`
	DeprecationStatus string       `json:"deprecation_status,omitempty"`
}

// names returns the sorted names of the built-in and the registered plugins of a type.
func names(rq *request.Context, table catalog.Table, typ catalog.Type) []string {
	all := slices.Clone(rq.Node.Engines.Builtins(typ))
	for _, p := range table.All() {
		if p.Type == typ {
			all = append(all, p.Name)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func listCatalog(rq *request.Context) (*wire.Response, error) {
	table, engines := rq.Scope().PluginCatalog(), &rq.Node.Engines
	data, detailed := map[string]any{}, []listEntry{}
	for _, typ := range catalog.Types() {
		all := names(rq, table, typ)
		data[string(typ)] = wire.OrEmpty(all)
		for _, name := range all {
			for _, p := range table.Versions(typ, name) {
				detailed = append(detailed, listEntry{
					Type: typ, Name: name, Version: p.Version, SHA256: hex.EncodeToString(p.SHA256[:]),
				})
			}
			if engines.IsBuiltin(typ, name) {
				detailed = append(detailed, listEntry{
					Type: typ, Name: name, Version: engines.Version, Builtin: true, DeprecationStatus: supported,
				})
			}
		}
	}
	data["detailed"] = detailed
	return wire.System(data), nil
}

func listType(rq *request.Context) (*wire.Response, error) {
	return wire.List(names(rq, rq.Scope().PluginCatalog(), catalog.Type(rq.Fields.Text("type"))), "system")
}

// description is the answer to the read of one plugin.
type description struct {
	Name              string   `json:"name"`
	Version           string   `json:"version"`
	Builtin           bool     `json:"builtin"`
	Command           string   `json:"command"`
	Args              []string `json:"args"`
	EnvNames          []string `json:"env_names,omitempty"`
	SHA256            string   `json:"sha256"`
	Declarative       bool     `json:"declarative"`
	OCI               bool     `json:"oci"`
	DeprecationStatus string   `json:"deprecation_status,omitempty"`
}

// readPlugin describes a registration without the values of its environment, or else a built-in engine.
func readPlugin(rq *request.Context, r catalog.Ref) (*wire.Response, error) {
	p, registered := rq.Scope().PluginCatalog().Get(r)
	if !registered {
		if r.Type == "" || !rq.Node.Engines.IsBuiltin(r.Type, r.Name) || r.Version != "" && !catalog.IsBuiltinVersion(r.Version) {
			return nil, apierror.ErrNotFound
		}
		return wire.System(description{
			Name: r.Name, Version: rq.Node.Engines.Version, Builtin: true, Args: []string{}, DeprecationStatus: supported,
		}), nil
	}
	d := description{
		Name: p.Name, Version: p.Version, Command: p.Command, Args: wire.OrEmpty(p.Args),
		SHA256: hex.EncodeToString(p.SHA256[:]), Declarative: p.Declared,
	}
	env, err := p.Env(rq.Node.Engines.Sealer)
	for _, variable := range env {
		name, _, _ := strings.Cut(variable, "=")
		d.EnvNames = append(d.EnvNames, name)
	}
	return wire.System(d), err
}
