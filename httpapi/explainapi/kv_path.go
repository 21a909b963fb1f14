package explainapi

import (
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

// secretPath returns the path that `grove kv` would request for the path in question. It differs for
// the name of a secret in KV version 2, which is no path of the API: an answer about the name itself
// would say nothing about the secret.
func secretPath(rq *request.Context, op acl.Operation, path string) string {
	mt := rq.Scope().MountOf(path + "/")
	if rq.Node.Engines.TypeName(&mt) != request.VersionedKVType || rq.Fields.Text("capability") == "sudo" {
		return path
	}
	name := strings.TrimPrefix(strings.TrimPrefix(path, strings.TrimSuffix(mt.Path, "/")), "/")
	section := acl.KVData
	if op == acl.List {
		section = acl.KVMetadata
	}
	for _, p := range rq.Node.Engines.Of(&mt).Paths {
		start, _, hasName := strings.Cut(p.Route.Path, "{")
		_, served := p.Route.Ops[op]
		if hasName && strings.HasPrefix(name, start) && (served || op != acl.Read) {
			return path
		}
		if name == start {
			rq.Warn("%s is a route of the mount: a secret with that name has the path %s", path, mt.Path+section+name)
			return path
		}
	}
	rq.Warn("%s has KV version 2, so this answer is for %.256q, which `grove kv` requests for that name",
		mt.Path, mt.Path+section+name)
	return mt.Path + section + name
}

// spellings returns the paths by which the author of a rule may have meant the request: its own, and
// for a secret those of the other KV version.
func spellings(asked *request.Context) []string {
	if asked.Mount == nil || asked.Mount.Entry.Type != request.KVType {
		return []string{asked.Path}
	}
	mount := asked.Mount.Entry.Path
	name := strings.TrimPrefix(asked.Path, mount)
	if !request.IsVersionedKV(&asked.Mount.Entry) {
		return []string{asked.Path, mount + acl.KVData + name}
	}
	_, name, _ = strings.Cut(name, "/")
	return []string{asked.Path, mount + name}
}

// metadataObstacle is the second check of a detailed list, which shows what a list below metadata/ does.
func metadataObstacle(q *question) *Refusal {
	asked, node := q.asked, q.rq.Node
	if asked.Op != acl.List || asked.Mount == nil || !request.IsVersionedKV(&asked.Mount.Entry) {
		return nil
	}
	mount, r := asked.Mount.Entry.Path, asked.ACLRequest(q.route)
	folder, detailed := strings.CutPrefix(asked.Path, mount+"detailed-"+acl.KVMetadata)
	r.Path = mount + acl.KVMetadata + folder
	if !detailed || !q.rq.Scope().TokenACL(&q.subject.Record, 0).Withholds(r, node.Enforces(fsm.SwitchKVFolders)) {
		return nil
	}
	return &Refusal{Kind: acl.MissingCapability, Message: "a detailed list also needs list on " + r.Path}
}
