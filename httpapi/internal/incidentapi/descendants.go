package incidentapi

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/descendants"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxShownName bounds the characters of a display name, which a holder chooses.
const maxShownName = 128

const maxNewest = 100

var listedKinds = []token.StepKind{
	token.TokenStep, token.WrappingStep, token.SecretIDStep, token.CertificateStep, token.LeaseStep,
}

// cursor orders the credentials, the oldest first.
type cursor struct {
	at token.Instant
	id token.StepID
}

func (c cursor) compare(other cursor) int {
	return cmp.Or(cmp.Compare(c.at, other.at), cmp.Compare(c.id, other.id))
}
func (c cursor) String() string { return strconv.FormatInt(int64(c.at), 10) + "-" + c.id.String() }

func parseCursor(text string) (*cursor, error) {
	at, id, _ := strings.Cut(text, "-")
	n, err := strconv.ParseInt(at, 10, 64)
	c := &cursor{at: token.Instant(n)}
	if err != nil || c.id.UnmarshalText([]byte(id)) != nil {
		return nil, apierror.BadRequest("after %.64q: want the field next of the previous page", text)
	}
	return c, nil
}

// listing collects what a response shows of the descendants of a source.
type listing struct {
	source   source
	kind     token.StepKind // of the page; "" for all
	page     paging.Collector[cursor, *fsm.Credential]
	branches branchSet
	// undecided have origins that do not tell, and older are the logins that the time spares.
	undecided, older newest
	withGap          uint64     // results that may have lost the ID of a spared branch
	longestLine      int        // in the origins of the results
	own              token.Step // of a source that is one credential, if a result shows it
}

// newest counts credentials, and keeps the last maxNewest.
type newest struct {
	page  paging.Collector[cursor, *fsm.Credential]
	total uint64
}

func (n *newest) add(c *fsm.Credential) {
	if n.total++; n.total == 1 {
		n.page.Limit, n.page.Compare = maxNewest, func(a, b cursor) int { return b.compare(a) }
	}
	own := c.Trail.Last()
	n.page.Add(cursor{own.At, own.ID}, c)
}

func (n *newest) describe(node request.Cluster) []wire.Credential {
	if n.total == 0 {
		return []wire.Credential{}
	}
	credentials, _ := n.page.Values()
	return describeCredentials(node, credentials)
}

func showDescendants(rq *request.Context) (*wire.Response, error) {
	l, err := newListing(rq)
	if err != nil {
		return nil, err
	}
	found, err := descendants.Find(rq, fsm.DescendantQuery{
		Source: l.source.Source, Visit: l.add, VisitUndecided: l.undecided.add, VisitOlder: l.older.add,
	})
	if err == nil {
		err = findDoubtful(rq, &l.source.Source, l.undecided.add)
	}
	if err != nil {
		return nil, err
	}
	l.warn(rq, found)
	return wire.System(l.describe(rq, found)), nil
}

func newListing(rq *request.Context) (l *listing, err error) {
	l = &listing{kind: token.StepKind(rq.Fields.Text("kind")), branches: branchSet{}}
	in, found := incidentsOf(rq.Cluster()).Get(rq.Fields.Text("incident"))
	switch {
	case rq.Fields.Has("incident") && !found:
		return nil, errNotFound
	case l.kind != "" && !slices.Contains(listedKinds, l.kind):
		return nil, apierror.BadRequest("kind %.32q: want one of %q", l.kind, listedKinds)
	}
	if l.source, err = readSource(rq, &in); err != nil {
		return nil, err
	}
	l.page.Compare = cursor.compare
	if l.page.Limit, err = paging.Standard.Read(rq.Fields); err == nil && rq.Fields.Text("after") != "" {
		l.page.After, err = parseCursor(rq.Fields.Text("after"))
	}
	return l, err
}

func (l *listing) add(c *fsm.Credential) {
	if own := c.Trail.Last(); l.kind == "" || l.kind == c.Kind {
		l.page.Add(cursor{own.At, own.ID}, c)
	}
	if len(l.source.Spared) > 0 && slices.ContainsFunc(c.Trail, token.Line.HasGap) {
		l.withGap++
	}
	for _, line := range c.Trail {
		l.longestLine = max(l.longestLine, len(line))
	}
	if l.own.ID == 0 {
		l.own = l.source.StepIn(c.Trail)
	}
	l.branches.add(c, &l.source.Source)
}

func (l *listing) warn(rq *request.Context, found *fsm.Descendants) {
	if l.withGap > 0 {
		rq.Warn("descendants whose origins are too long to name every branch: %d; if one of them belongs to a "+
			"spared service, spare it by its own ID", l.withGap)
	}
	if found.Issuers > 0 {
		rq.Warn("certificates of intermediate authorities with which this cluster signs: %d; unless you spare them, "+
			"an ending invalidates all that they have signed", found.Issuers)
	}
	if len(l.source.Spared) > 0 && found.Spared == 0 {
		rq.Warn("the spared branches have no stored credential that descends from the source")
	}
}

func (l *listing) describe(rq *request.Context, found *fsm.Descendants) *wire.Descendants {
	used := findUsedMounts(rq, &l.source.Source, l.own)
	d := &wire.Descendants{
		Source: l.source.describe(rq), Total: found.Total(), Counts: found.Counts, Spared: found.Spared,
		IncludesCaller: l.source.Covers(rq.Origins().Caller()),
		Branches:       l.branches.largest(rq.Cluster()),
		BeyondReach:    l.beyondReach(rq, found, used),
		PluginMounts:   used.describe(),
		WithoutOrigin:  found.WithoutOrigin,
	}
	page, next := l.page.Values()
	d.Credentials = describeCredentials(rq.Cluster(), page)
	d.Undecided, d.OlderLogins = l.undecided.describe(rq.Cluster()), l.older.describe(rq.Cluster())
	if next != nil {
		d.Next = next.String()
	}
	return d
}

func describeCredentials(n request.Cluster, credentials []*fsm.Credential) []wire.Credential {
	shown := make([]wire.Credential, len(credentials))
	for i, c := range credentials {
		names := namesOf(n, c.Trail[0], c.Name, c.DisplayName)
		names.Kind = c.Kind
		shown[i] = wire.Credential{
			CredentialNames: names, Expires: timeOf(n.Calendar(), c.Expires), Origin: c.Trail.InRealTime(n.Calendar()),
		}
	}
	return shown
}

// namesOf describes the last step of a line.
func namesOf(n request.Cluster, line token.Line, name, displayName string) wire.CredentialNames {
	own, owner := line[len(line)-1], n.Owner(line.Owner())
	// The origin and the selector keep their keys, because a report compares them with the audit records.
	var label string
	n.View(func(v fsm.ClusterView) {
		name, own.Path = v.Namespaces().Show(name), v.Namespaces().Show(own.Path)
		e, _ := v.Identities().OfToken(owner.ID)
		label = request.EntityLabel(&e, v.MountTable().ByAccessor)
	})
	return wire.CredentialNames{
		Kind: own.Kind, ID: own.ID, Name: name, DisplayName: fmt.Sprintf("%.*s", maxShownName, displayName), Path: own.Path,
		Owner: cmp.Or(owner.Name, owner.ID), Created: timeOf(n.Calendar(), own.At), OwnerAlias: ownerAlias(n, owner.ID),
		OwnerLabel: label,
	}
}
