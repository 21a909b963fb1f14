package review

import (
	"bytes"
	"context"
	"path"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/wire"
)

// SecretID is the kind of a Holder that is a secret ID. The other kinds are those of wire.AccessHolder.
const SecretID = "secret_id"

// Inventory lists what exists in the reviewed namespace.
type Inventory struct {
	Holders []*Holder
	Methods map[string]string // the UUIDs of the login methods by their paths, such as auth/ldap/
	// CreationOf returns the time at which a secret ID was made. It costs a request, so only idle ones are asked for.
	CreationOf func(secretID *Holder) (time.Time, error)
}

// Holder is an entity, a group, a role, a token or a secret ID.
type Holder struct {
	Kind     string   `json:"kind"`
	ID       string   `json:"id"` // as in wire.AccessHolder; of a secret ID, the accessor
	Name     string   `json:"name"`
	Owner    string   `json:"owner"` // of a token, the name of its entity; of a secret ID, the path of its role
	Policies []string `json:"policies"`
	Groups   []string `json:"-"` // that give policies to an entity
	// Created and LastUsed are as in wire.AccessHolder. A role has no time of creation.
	Created  time.Time `json:"created,omitzero"`
	LastUsed time.Time `json:"last_used,omitzero"`
}

// Unused lists the holders without a request. Its period is the time that the files of all nodes cover.
type Unused struct {
	Basis
	// Doubt tells why the files prove no disuse. It is empty if the result is complete.
	Doubt   string `json:"doubt"`
	Holders []Idle `json:"holders"`
}

// Idle is a holder of which the files have no request.
type Idle struct {
	*Holder
	// State is "unused", or "unknown" if the files could lack or hide a request.
	State  string `json:"state"`
	Reason string `json:"reason"` // why it is unknown
}

var unseenIdleness = []string{
	"Batch tokens and the holders of the namespaces below are not listed.",
	"An entity is not listed if its policies come only from a directory or from the role of its login.",
	"A holder may be needed without a request to Grove: for a JWT that services verify themselves, for the answers in " +
		"the cache of an agent or a gateway, for a stream that was opened earlier, and for its leases and certificates.",
	"A failed login names no holder, and a request that a rate limit refuses may have no record.",
	"A role has no time of creation, so one that was created after the period may be listed as unused.",
	"A node that has left the cluster without a request, as by the cleanup of dead servers, is not missed if its files are.",
}

// FindUnused returns the holders of which the files have no request, successful or not. A request also counts
// for a token whose value it sends, and for the credentials that its tokens descend from, because it may depend
// on them. It does so in whichever namespace it is sent.
func FindUnused(ctx context.Context, files *auditlog.Files, q Query, all Inventory) (*Unused, error) {
	r := newReader(q)
	ev := &evidence{reader: r, all: all, callers: newTokenSet(), used: newSightings(), named: newSightings(), written: map[string]bool{}}
	if err := r.scan(ctx, files, ev.add); err != nil {
		return nil, err
	}
	for _, seen := range []*sightings{ev.used, ev.named} {
		if err := seen.resolve(r, all); err != nil {
			return nil, err
		}
	}
	r.basis.Period = r.sharedPeriod()
	doubt := ev.doubt()
	r.basis.Complete = doubt == ""
	r.basis.Unseen = append(r.basis.Unseen, unseenIdleness...)
	result := &Unused{Basis: r.basis, Doubt: doubt, Holders: []Idle{}}
	for _, h := range all.Holders {
		if used, _ := ev.used.judge(h, all.Methods); used {
			continue
		}
		idle := Idle{h, "unknown", doubt}
		if doubt == "" {
			idle.Reason = ev.doubtAbout(h)
		}
		if idle.Reason == "" {
			idle.State = "unused"
		}
		result.Holders = append(result.Holders, idle)
	}
	return result, nil
}

// evidence is all that the files tell about the holders.
type evidence struct {
	*reader
	all     Inventory
	callers *tokenSet
	used    *sightings
	named   *sightings // only by an accessor or a JWT
	// written holds the paths below auth/ that requests have written to, and their folders, in lower case.
	written          map[string]bool
	ofEarlierRelease bool // a record lacks the origin of its caller, or its subjects
}

func (ev *evidence) add(record *auditlog.Record) error {
	ev.noteWrite(record)
	isNewCaller := ev.callers.add(record)
	needsSubjects := record.HasTokenField && belongsToNoEngine(record.Path)
	if !isNewCaller && !needsSubjects && !bytes.Contains(record.Text, []byte(`"subjects"`)) {
		return nil
	}
	e, err := ev.decode(record)
	if err != nil {
		return err
	}
	outcome := auditlog.Outcome(e)
	lacksOrigin := isNewCaller && len(e.Auth.Origin) == 0
	lacksSubjects := needsSubjects && outcome.Subjects == nil
	if outcome.Status/100 == 2 && (lacksOrigin || lacksSubjects) {
		ev.ofEarlierRelease = true
	}
	if isNewCaller {
		ev.used.add(e.Auth, homeOf(e))
	}
	for _, s := range outcome.Subjects {
		seen := ev.used
		if s.ByAccessor {
			seen = ev.named
		}
		subject := &audit.Auth{EntityID: s.EntityID, Groups: s.Groups, GroupsOmitted: s.GroupsOmitted, Origin: s.Origin}
		seen.add(subject, namespace.Of(s.Origin.Last().Path))
	}
	return nil
}

func belongsToNoEngine(path []byte) bool {
	return bytes.HasPrefix(path, []byte("sys/")) || bytes.HasPrefix(path, []byte("auth/token/")) ||
		bytes.HasPrefix(path, []byte("identity/"))
}

// noteWrite ignores the lookup of a secret ID by its accessor, which every review sends itself.
func (ev *evidence) noteWrite(record *auditlog.Record) {
	writes := string(record.Operation) != "read" && string(record.Operation) != "list"
	if !writes || !record.HasCaller || string(record.Namespace) != ev.Namespace || !bytes.HasPrefix(record.Path, []byte("auth/")) {
		return
	}
	name := strings.ToLower(string(record.Path))
	if strings.HasSuffix(name, "/secret-id-accessor/lookup") {
		return
	}
	for ; name != "." && !ev.written[name]; name = path.Dir(name) {
		ev.written[name] = true
	}
}

// doubtAbout tells why files without a gap do not prove the disuse of a holder, or returns "".
func (ev *evidence) doubtAbout(h *Holder) string {
	_, hidden := ev.used.judge(h, ev.all.Methods)
	named, perhapsNamed := ev.named.judge(h, ev.all.Methods)
	start := ev.basis.Period.First
	switch isRole := h.Kind == wire.HolderLoginRole || h.Kind == wire.HolderTokenRole; {
	case named:
		return "the request of another caller names it, or one of its tokens"
	case (hidden || perhapsNamed) && isRole:
		return "its login method has logins that name no role"
	case hidden || perhapsNamed:
		return "a record omits some groups of its entity"
	case isRole && ev.written[strings.ToLower(h.ID)]:
		return "it was created or changed in the files"
	case h.Kind == SecretID && ev.written[strings.ToLower(h.Owner)+"/secret-id/lookup"]:
		return "a request has looked up a secret ID of its role"
	case h.LastUsed.After(start):
		return "the cluster has stored a use that the files lack"
	}
	if h.Kind == SecretID {
		var err error
		if h.Created, err = ev.all.CreationOf(h); err != nil {
			return "its age cannot be read: " + strings.Join(strings.Fields(err.Error()), " ")
		}
	}
	if h.Created.After(start) {
		return "it is newer than the start of the period"
	}
	return ""
}

// doubt tells why the files prove no disuse, or returns "".
func (ev *evidence) doubt() string {
	r := ev.reader
	switch {
	case r.Nodes == nil:
		return "the members of the cluster are unknown"
	case r.hasGap(auditlog.NoRecords):
		return "a node has no record in them"
	case !r.basis.Complete:
		return "a file is damaged, or records are missing"
	case r.hasGap(auditlog.Interrupted):
		return "a node has interrupted its recording"
	case r.hasGap(auditlog.Unnumbered), ev.ofEarlierRelease:
		return "some records are of an earlier release"
	case r.basis.Period.First.IsZero():
		return "the files of the nodes have no time in common"
	}
	return ""
}
