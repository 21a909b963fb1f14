package review

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// Used lists the callers of a path.
type Used struct {
	Path string `json:"path"`
	Basis
	Uses []*Use `json:"uses"`
}

// Use counts the successful requests of one owner with one origin and operation.
type Use struct {
	Caller
	Requests int `json:"requests"`
	auditlog.Period
}

// Caller identifies the requests of a Use.
type Caller struct {
	Namespace string `json:"namespace"` // the home of the entity, or else of the token
	EntityID  string `json:"entity_id"`
	// Name is that of the entity. Without an entity, it is the display name of the token.
	Name      string `json:"name"`
	Origin    string `json:"origin"`
	Operation string `json:"operation"`
}

// recordedCaller is a Caller as the records show it, before merges and with the IDs of namespaces.
type recordedCaller struct {
	home, ownerHome                          namespace.ID
	owner, ownerName, displayName, operation string
	// steps has the paths of the origin, one a line.
	steps, role string
}

var unseenUses = []string{
	"Snapshots, backups and restores contain secrets without a request for their paths.",
	"Requests under an earlier path of a moved secret or mount are listed only for that path.",
}

// FindUses lists the successful requests for an API path or a KV secret. A final slash selects all
// that is below the path, and so does the path of a mount.
func FindUses(ctx context.Context, files *auditlog.Files, q Query, name string) (*Used, error) {
	r := newReader(q)
	wanted := target(q.Namespace + name)
	folder := target(strings.TrimSuffix(string(wanted), "/") + "/")
	uses, usesOfFolder := useCounts{}, useCounts{}
	var isMount bool
	unnumbered := map[string]bool{} // request IDs, because the scan cannot recognize repetitions of these
	err := r.scan(ctx, files, func(record *auditlog.Record) error {
		if !r.addresses(record) || !wanted.mayConcern(record) {
			return nil
		}
		e, err := r.decode(record)
		if err != nil || unnumbered[e.Request.ID] {
			return err
		}
		isMount = isMount || target(e.Request.Namespace.Path+e.Request.Point) == folder
		counted := uses.add(e, wanted, record.Time) + usesOfFolder.add(e, folder, record.Time)
		if counted > 0 && e.Trail == nil && e.Request.ID != "" {
			unnumbered[e.Request.ID] = true
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if isMount {
		uses, name = usesOfFolder, strings.TrimPrefix(string(folder), q.Namespace)
	} else if len(uses) == 0 && len(usesOfFolder) > 0 {
		r.basis.Warnings = append(r.basis.Warnings, "there are requests below this path: add a final slash to list them")
	}
	grouped := r.groupUses(uses)
	r.basis.Unseen = append(r.basis.Unseen, unseenUses...)
	return &Used{Path: name, Basis: r.basis, Uses: grouped}, nil
}

type useCounts map[recordedCaller]*Use

// add counts what a request has done with a target, and returns the number of these operations.
func (uses useCounts) add(e *audit.Entry, t target, at time.Time) int {
	operations := t.operationsOf(e)
	for _, operation := range operations {
		c := callerOf(e, operation)
		if uses[c] == nil {
			uses[c] = new(Use)
		}
		uses[c].Requests++
		uses[c].Include(at)
	}
	return len(operations)
}

func callerOf(e *audit.Entry, operation string) recordedCaller {
	a := e.Auth
	c := recordedCaller{home: homeOf(e), operation: operation, displayName: a.DisplayName}
	if c.owner = cmp.Or(a.EntityID, a.Origin.Last().Owner); c.owner != "" {
		c.ownerHome = homeOfOwner(e, c.owner)
		c.ownerName = cmp.Or(a.Owner, a.DisplayName)
	}
	var paths []string
	for _, step := range sinceLogin(a) {
		if step.Kind == token.RootStep {
			paths = append(paths, "root token")
		} else if step.Path != "" {
			paths = append(paths, step.Path)
		}
	}
	c.steps = strings.Join(slices.Compact(paths), "\n")
	if names := loginNames(a); len(names) > 0 && !strings.EqualFold(path.Base(c.steps), names[0]) {
		c.role = names[0]
	}
	return c
}

// groupUses joins the uses of merged and renamed entities, and sorts the result. A token whose
// owner lives above the reviewed namespace appears without an entity.
func (r *reader) groupUses(recorded useCounts) []*Use {
	homes := map[namespace.ID]bool{}
	for c := range recorded {
		if c.owner != "" {
			homes[c.ownerHome] = true
		}
	}
	people := r.readEntitiesOrWarn(homes)

	// The latest use comes first, so that a deleted entity has its last name.
	callers := slices.SortedFunc(maps.Keys(recorded), func(a, b recordedCaller) int {
		return cmp.Or(recorded[b].Last.Compare(recorded[a].Last), cmp.Compare(a.ownerName, b.ownerName))
	})
	grouped := map[Caller]*Use{}
	for _, c := range callers {
		if !r.includes(c.home) {
			continue
		}
		key := Caller{Namespace: r.pathOf(c.home), Name: c.displayName, Origin: r.describeOrigin(c), Operation: c.operation}
		if c.owner != "" && r.includes(c.ownerHome) {
			key.Namespace = r.pathOf(c.ownerHome)
			if people[c.owner] == nil {
				people[c.owner] = &Entity{ID: c.owner, Name: c.ownerName}
			}
			key.EntityID, key.Name = people[c.owner].ID, people[c.owner].label()
		}
		if grouped[key] == nil {
			grouped[key] = &Use{Caller: key}
		}
		grouped[key].Requests += recorded[c].Requests
		grouped[key].Include(recorded[c].First)
		grouped[key].Include(recorded[c].Last)
	}
	uses := slices.AppendSeq([]*Use{}, maps.Values(grouped))
	slices.SortFunc(uses, func(a, b *Use) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name),
			cmp.Compare(a.EntityID, b.EntityID), cmp.Compare(a.Origin, b.Origin), cmp.Compare(a.Operation, b.Operation))
	})
	return uses
}

// describeOrigin leaves out the steps above the reviewed namespace, which may name an administrator.
func (r *reader) describeOrigin(c recordedCaller) string {
	var steps []string
	for key := range strings.SplitSeq(c.steps, "\n") {
		if home, name := namespace.Split(key); r.includes(home) {
			steps = append(steps, r.pathOf(home)+name)
		}
	}
	origin := strings.Join(steps, " > ")
	if c.role != "" {
		origin += " (" + c.role + ")"
	}
	return origin
}

// target is the reviewed path, from the root namespace.
type target string

// mayConcern spares the decoding of most records.
func (t target) mayConcern(record *auditlog.Record) bool {
	if bytes.HasPrefix(record.Path, []byte("sys/grove/")) {
		return true
	}
	return strings.Contains(strings.ToLower(string(record.Namespace)+string(record.Path)),
		strings.ToLower(path.Base(string(t))))
}

func (t target) covers(name string) bool {
	return name == string(t) || (strings.HasSuffix(string(t), "/") && strings.HasPrefix(name, string(t)))
}

// operationsOf returns what a successful request has done with the target.
func (t target) operationsOf(e *audit.Entry) []string {
	q, outcome := e.Request, auditlog.Outcome(e)
	if outcome.Status/100 != 2 || outcome.DryRun || q.Operation == "help" {
		return nil
	}
	full := q.Namespace.Path + q.Path
	section, name, _ := strings.Cut(strings.TrimPrefix(q.Path, q.Point), "/")
	isVersioned := q.KVVersion == 2 || (q.KVVersion == 0 && q.Type == "kv" && slices.Contains(kvSections, section))
	namesSecret := isVersioned && t.covers(q.Namespace.Path+q.Point+name)
	differsInCase := outcome.CaseInsensitiveFrom > 0 && strings.EqualFold(full, string(t))
	switch {
	case namesSecret && section != "data":
		return []string{q.Operation + " " + section}
	case namesSecret, differsInCase, t.covers(full), t.covers(strings.TrimSuffix(full, "/")):
		return []string{q.Operation}
	case auditlog.IsAuthorizationCheck(q.Path):
		return t.checksOf(e)
	case strings.HasPrefix(q.Path, "sys/grove/kv/"):
		return t.folderOperationsOf(q)
	}
	return nil
}

// kvSections recognizes KV version 2 in the records of earlier releases.
var kvSections = []string{"data", "metadata", "subkeys", "delete", "undelete", "destroy"}

// checksOf returns the allowed questions of a gateway or a service. If some of several questions were
// refused, the record does not tell which.
func (t target) checksOf(e *audit.Entry) (operations []string) {
	questions, _ := e.Request.Data["questions"].([]any)
	kind := "check "
	if results := e.Auth.PolicyResults; results == nil || !results.Allowed {
		if len(questions) == 1 || auditlog.Outcome(e).Status != http.StatusOK {
			return nil
		}
		kind = "perhaps check "
	}
	for _, question := range questions {
		text, _ := question.(string)
		if capability, asked, _ := strings.Cut(text, " "); t.covers(e.Request.Namespace.Path + asked) {
			operations = append(operations, kind+capability)
		}
	}
	slices.Sort(operations)
	return slices.Compact(operations)
}

// folderOperationsOf covers the routes that copy, move and delete secrets and whole folders. Their
// fields have the names of secrets, without the segment "data".
func (t target) folderOperationsOf(q *audit.Request) (operations []string) {
	for _, field := range []string{"from", "to", "path"} {
		name, _ := q.Data[field].(string)
		if name == "" {
			continue
		}
		named := target(q.Namespace.Path + strings.TrimPrefix(name, "/"))
		withoutSection := strings.Replace(string(t), "/data/", "/", 1)
		if t.covers(string(named)) || named.covers(string(t)) || named.covers(withoutSection) {
			operations = append(operations, strings.TrimSuffix(path.Base(q.Path)+" "+field, " path"))
		}
	}
	return operations
}
