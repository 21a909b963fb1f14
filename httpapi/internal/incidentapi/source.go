package incidentapi

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/internal/descendants"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// source is a token.Source with its name for people. The zero value means none.
type source struct {
	token.Source
	name string
}

// sourceFields are the fields of which a request names one.
var sourceFields = []struct {
	name    string
	resolve func(rq *request.Context, value string) (source, error)
}{
	{"method", ofMethod}, {"path", ofPath}, {"owner", ofOwner}, {"accessor", ofAccessor}, {"token", ofToken},
}

var errOneSource = apierror.BadRequest("name the source with exactly one of method, path, owner, accessor and token")

// readSource returns the source of a request about an incident, which may be zero. A request may repeat the
// source, and replaces only the time and the branches that it sends. Naming the source of a released incident
// starts afresh, because the time and the branches of a false alarm would exempt the next thief.
func readSource(rq *request.Context, in *fsm.Incident) (source, error) {
	stored := sourceOf(in)
	s, err := namedSource(rq)
	if err == nil && !s.sameAs(&stored) {
		err = checkPathExists(rq, s)
	}
	switch {
	case err != nil:
		return s, err
	case s.name == "" && stored.name == "":
		return s, errOneSource
	case s.name != "" && in.State() == fsm.IncidentReleased:
	case s.name == "" && in.State() == fsm.IncidentReleased && len(in.Accounts) > 0 && hasLostAccounts(rq.Cluster(), &in.Source):
		return s, apierror.BadRequest("the owner of this released incident has lost its accounts since, so their new " +
			"logins belong to another entity: name the source again")
	case s.name == "", s.sameAs(&stored):
		if s = stored; in.State() == fsm.IncidentContained {
			if s.Source, err = regainSource(rq.Cluster(), in); err != nil {
				return s, err
			}
		}
	case stored.name != "":
		return s, apierror.BadRequest("the source of this incident is the %s %q: give a further incident another name",
			stored.kind(), stored.name)
	}
	if rq.Fields.Has("since") {
		if s.Since, err = parseSince(rq.Clock().Calendar(), rq.Fields.Text("since"), rq.State.Now); err != nil {
			return s, err
		}
	}
	if rq.Fields.Has("spare") {
		s.Spared, err = parseSpared(rq.Fields.Strings("spare"))
	}
	return s, err
}

// namedSource resolves the one of sourceFields that the request has, if any.
func namedSource(rq *request.Context) (s source, err error) {
	for _, f := range sourceFields {
		switch value := strings.TrimSpace(rq.Fields.Text(f.name)); {
		case !rq.Fields.Has(f.name):
		case s.name != "":
			return s, errOneSource
		case strings.Trim(value, "/") == "" || !utf8.ValidString(value) || strings.ContainsFunc(value, unicode.IsControl):
			return s, apierror.BadRequest("field %s: want a text that is not empty and has no control characters", f.name)
		default:
			if s, err = f.resolve(rq, value); err != nil {
				return s, err
			}
			s.CoversUse = rq.Node.SupportsVersion(fsm.WholeIncidentVersion)
		}
	}
	return s, nil
}

// checkPathExists refuses a method or a path that has never had a mount, unless a credential comes from there.
// A path may lie inside a mount, but a method may not.
func checkPathExists(rq *request.Context, s source) error {
	path, all := cmp.Or(s.Method, s.Path), rq.Cluster().All()
	around := all.MountOf(s.Method + "/").Path
	isInsideMethod := s.Method != "" && around != "" && around != s.Method+"/"
	if path == "" || (!isInsideMethod && mountview.HasHadMount(rq, all, path)) {
		return nil
	}
	if !rq.State.BarrierPassed {
		return apierror.ErrStale
	}
	found, err := descendants.Find(rq, fsm.DescendantQuery{Source: s.Source})
	if err != nil || found.Total() > 0 {
		return err
	}
	return apierror.BadRequest("no mount or credential is known at the %s %.128q: compare it with `grove auth list` "+
		"and `grove secrets list`; the path of a login starts with auth/", s.kind(), rq.Node.MaskTokens(rq, s.name))
}

func (s *source) sameAs(other *source) bool {
	return s.Mount != "" && s.Mount == other.Mount || len(s.Owners) > 0 && slices.Contains(other.Owners, s.Owners[0]) ||
		len(s.Owners) == 0 && s.Method == other.Method && s.Path == other.Path && slices.Equal(s.Tokens, other.Tokens)
}

func ofMethod(rq *request.Context, path string) (source, error) {
	s := descendants.OfMethod(rq, path)
	home, name := namespace.Split(rq.Names().KeyOfPath(strings.Trim(path, "/")))
	// "red/userpass" is also the short form of root's "auth/red/userpass", which comes first.
	if home != namespace.Root && name != "" && (s.Mount == "" || strings.HasPrefix(name, "auth/")) {
		key := home.Key("auth/" + strings.TrimPrefix(name, "auth/"))
		s = token.Source{Method: key}
		if mt := rq.Cluster().All().MountOf(key + "/"); mt.Path == key+"/" && namespace.NameOf(key) != "auth/token" {
			s.Mount = mt.UUID
		}
	}
	if s.Mount == "" && namespace.NameOf(s.Method) != "auth/token" {
		rq.Warn("no login method is enabled at %.128q: only logins that were made at this path match", s.Method+"/")
	}
	s.Moves = historyOf(rq.Cluster()).FormerPaths(s.Method) // an earlier method may have moved here before it was disabled
	return source{s, rq.Names().Show(s.Method + "/")}, refusePattern("method", path)
}

// recordedPath returns a path as origins record it. It may start with the path of a namespace.
func recordedPath(rq *request.Context, path string) string {
	path, _ = mountview.PolicyPath(rq, strings.Trim(path, "/"))
	return rq.Names().KeyOfPath(path)
}

func ofPath(rq *request.Context, path string) (source, error) {
	path = recordedPath(rq, path)
	if home, name := namespace.Split(path + "/"); name == "" || name == "auth/" {
		if rq.State.Namespaces.HasChildren(home) {
			rq.Warn("this source does not include the logins in the namespaces below: give each an incident, or lock them")
		}
	} else if rq.Cluster().All().MountOf(path+"/").Path == "" {
		rq.Warn("nothing is mounted at %.128q: only credentials that were issued there earlier match; "+
			"most methods record the names of users and roles in lower case", path)
	}
	s, err := source{token.Source{Path: path}, rq.Names().Show(path)}, refusePattern("path", path)
	if err == nil && rq.Node.SupportsVersion(fsm.WholeIncidentVersion) {
		if s.Logins, err = loginsAt(rq, path); err == nil {
			addLineage(rq.Cluster(), &s.Source)
			s.Moves, err = formerPaths(rq, s.Source)
		}
	}
	return s, err
}

func refusePattern(name, path string) error {
	if strings.Contains(path, "*") {
		return apierror.BadRequest("field %s: want whole segments without *; all paths below them are included", name)
	}
	return nil
}

func ofOwner(rq *request.Context, name string) (source, error) {
	var e identity.Entity
	var found bool
	rq.Cluster().View(func(v fsm.ClusterView) { e, found = findOwner(v, name) })
	if found {
		s := source{descendants.OfOwnerIn(rq.Cluster().All(), e.ID.String()), rq.Names().Show(e.Name)}
		var err error
		if rq.Node.SupportsVersion(fsm.WholeIncidentVersion) {
			s.Logins, err = formerLogins(rq, &e, s.Owners)
			addLineage(rq.Cluster(), &s.Source)
		}
		return s, err
	}
	id, isID := identity.ParseID(name)
	if !isID {
		return source{}, apierror.BadRequest("owner %.64q: want the name or the ID of an entity, or METHOD:NAME of "+
			"one of its aliases; a deleted entity needs its ID", name)
	}
	rq.Warn("no entity has the ID %s: only the credentials of a deleted one match", id)
	s := source{descendants.OfOwner(rq, id.String()), id.String()}
	addLineage(rq.Cluster(), &s.Source)
	return s, nil
}

// findOwner is request.FindEntity, and also finds an entity of a namespace by its ID or behind that path. The
// root namespace comes first, so no other namespace can capture one of its names.
func findOwner(v fsm.ClusterView, text string) (identity.Entity, bool) {
	if e, found := request.FindEntity(v.Root(), text); found {
		return e, true
	}
	if n, name := v.Namespaces().Descend(namespace.RootNamespace(), text); n.ID != namespace.Root {
		e, _ := request.FindEntity(v.In(n.ID), name)
		text = e.ID.String()
	}
	return v.Identities().OfToken(text)
}

func ofAccessor(rq *request.Context, accessor string) (source, error) {
	var rec token.Record
	var alive bool
	rq.Cluster().View(func(v fsm.ClusterView) { rec, alive = v.LookupAccessor(token.Accessor(accessor), rq.State.Now) })
	if !alive {
		rec, alive = rq.Tokens().Find(fsm.Target{Accessor: token.Accessor(accessor)})
	}
	if alive {
		return ofRecord(rq, &rec), nil
	}
	id, ok := parseStepID(accessor)
	if !ok || rq.Tokens().IsLive(accessor) { // the error omits the text, which may be a token
		return source{}, apierror.BadRequest("field accessor: want %s; the value of a token belongs in the field token", stepNames)
	}
	if len(accessor) == token.AccessorLength {
		rq.Warn("no live token has this accessor: only the credentials that an ended one has made match; %s", wrappingAdvice)
	}
	return source{token.Source{Tokens: []token.StepID{id}}, accessor}, nil
}

func ofToken(rq *request.Context, value string) (source, error) {
	var rec token.Record
	var alive bool
	var err error
	rq.Inside(rq.Tokens().NamespaceOfToken(token.ID(value)), func() { rec, alive, err = rq.Tokens().FindByID(token.ID(value)) })
	if err != nil || !alive && rec.Type != token.Batch {
		return source{}, cmp.Or(err, apierror.BadRequest("field token: no live token has this value; "+
			"name one that has ended by its accessor, or by the last id of auth.origin in one of its audit records; %s",
			wrappingAdvice))
	}
	return ofRecord(rq, &rec), nil
}

func ofRecord(rq *request.Context, rec *token.Record) source {
	own := rec.Step()
	if own.Kind == token.WrappingStep {
		rq.Warn("%s", wrappingAdvice)
	}
	return source{token.Source{Tokens: []token.StepID{own.ID}}, cmp.Or(string(rec.Accessor), own.ID.String())}
}

const wrappingAdvice = "the content of a wrapping token does not descend from it: to end the content, start from " +
	"its wrapped_accessor"

const stepNames = "the accessor of a token or of a secret ID, or an id of 16 hexadecimal digits from an origin"

// accessorFormat matches the accessors of tokens, with the namespace of an adopted one, and of secret IDs.
var accessorFormat = lazyregexp.New(`^([0-9A-Za-z]{24}(\.[0-9A-Za-z]{1,16})?|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$`)

func parseStepID(text string) (id token.StepID, ok bool) {
	if accessorFormat.MatchString(text) {
		return token.StepIDOf(text), true
	}
	err := id.UnmarshalText([]byte(text))
	return id, err == nil && id != 0
}

func parseSpared(texts []string) (ids []token.StepID, _ error) {
	if len(texts) > fsm.MaxSpared {
		return nil, apierror.BadRequest("field spare: want at most %d branches, got %d", fsm.MaxSpared, len(texts))
	}
	for i, text := range texts {
		id, ok := parseStepID(text)
		if !ok {
			return nil, apierror.BadRequest("field spare, entry %d: want %s", i+1, stepNames)
		}
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

func parseSince(calendar token.Calendar, text string, now token.Instant) (token.Instant, error) {
	at, err := time.Parse(time.RFC3339Nano, text)
	if ago, notDuration := field.ParseDuration(text); notDuration == nil && ago > 0 && now.Add(-ago) > 0 {
		return now.Add(-ago), nil
	}
	if err != nil || at.After(calendar.Time(now)) || at.Unix() < 0 {
		return 0, apierror.BadRequest("since %.64q: want a past time such as 2026-03-01T09:00:00Z, or a duration such as 2h", text)
	}
	return calendar.Instant(at), nil
}

func (s *source) kind() string {
	switch {
	case s.Method != "":
		return "method"
	case s.Path != "":
		return "path"
	case len(s.Owners) > 0:
		return "owner"
	}
	return "token"
}

func (s *source) describe(rq *request.Context) wire.IncidentSource {
	shown := wire.IncidentSource{
		Kind: s.kind(), Name: s.name, Since: timeOf(rq.Clock().Calendar(), s.Since),
		Spare:    append([]token.StepID{}, s.Spared...),
		Selector: s.Source.InRealTime(rq.Clock().Calendar()),
	}
	if shown.Kind == "owner" {
		shown.Alias = ownerAlias(rq.Cluster(), s.Owners[0])
	}
	return shown
}

// timeOf returns the zero time for the zero instant.
func timeOf(calendar token.Calendar, at token.Instant) (t time.Time) {
	if at != 0 {
		t = calendar.Time(at)
	}
	return t
}
