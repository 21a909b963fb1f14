package review

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

// Clients counts distinct clients. A client that uses two login methods is in two rows, and once in each sum.
type Clients struct {
	Basis
	Total    Count   `json:"total"`
	ByMonth  []Count `json:"by_month"`
	ByMethod []Count `json:"by_method"`
}

// Count is the number of clients in a Bucket.
type Count struct {
	Bucket
	Entities    int `json:"entity_clients"`
	NonEntities int `json:"non_entity_clients"`
	Clients     int `json:"clients"`
}

// Bucket selects clients. A sum has no Method, and the total no Month either.
type Bucket struct {
	Month     string `json:"month,omitempty"` // in UTC, such as 2027-01
	Namespace string `json:"namespace,omitempty"`
	Method    string `json:"method,omitempty"` // the path of the login method
}

// client is an entity, or else a set of policies in a namespace.
type client struct {
	home             namespace.ID
	entity, policies string
}

// activity is a client's use of a login method in a month.
type activity struct {
	client
	month, method string
}

// CountClients counts the clients that have logged in or sent a request. As in Vault, root tokens and
// wrapping tokens are no clients.
func CountClients(ctx context.Context, files *auditlog.Files, q Query) (*Clients, error) {
	r := newReader(q)
	active, homes := map[activity]bool{}, map[namespace.ID]bool{}
	tokens := map[string]*tokenSet{} // by month
	err := r.scan(ctx, files, func(record *auditlog.Record) error {
		month := record.Time.UTC().Format("2006-01")
		if tokens[month] == nil {
			tokens[month] = newTokenSet()
		}
		if !r.addresses(record) || !tokens[month].add(record) {
			return nil
		}
		e, err := r.decode(record)
		if err != nil {
			return err
		}
		if c, counts := clientOf(e); counts {
			active[activity{c, month, methodOf(e.Auth, c.home)}] = true
			if c.entity != "" {
				homes[c.home] = true
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	buckets := r.fillBuckets(active, r.readEntitiesOrWarn(homes))
	r.basis.Unseen = append(r.basis.Unseen,
		"As in Vault, a token is no client if it sends no request itself, and only others look it up or introspect it.")
	result := &Clients{Basis: r.basis, ByMonth: []Count{}, ByMethod: []Count{}}
	for _, b := range slices.SortedFunc(maps.Keys(buckets), compareBuckets) {
		switch n := countOf(b, buckets[b]); {
		case b.Method != "":
			result.ByMethod = append(result.ByMethod, n)
		case b.Month != "":
			result.ByMonth = append(result.ByMonth, n)
		default:
			result.Total = n
		}
	}
	return result, nil
}

// clientOf does not trust the client ID of an entity, which depends on the policies in records before 0.9.0.
func clientOf(e *audit.Entry) (c client, counts bool) {
	a := e.Auth
	if slices.Contains(a.TokenPolicies, policy.Root) || slices.Contains(a.TokenPolicies, "response-wrapping") {
		return c, false
	}
	if a.EntityID != "" {
		return client{home: homeOfOwner(e, a.EntityID), entity: a.EntityID}, true
	}
	return client{home: homeOf(e), policies: e.Request.ClientID}, e.Request.ClientID != ""
}

// loginPath matches the path of a login, with that of its method as the first group.
var loginPath = lazyregexp.New(`^(auth/.+?/)(?:login|oidc/callback)(?:/.*)?$`)

// methodOf returns the login method that has given the caller its entity. A login in another namespace
// than the client's home has only led to its creator.
func methodOf(caller *audit.Auth, home namespace.ID) string {
	line := sinceLogin(caller)
	if len(line) == 0 {
		return "unknown"
	}
	if line[0].Kind != token.LoginStep || line[0].Owner != caller.EntityID || namespace.Of(line[0].Path) != home {
		return "auth/token/"
	}
	return loginPath.ReplaceAllString(namespace.NameOf(line[0].Path), "$1")
}

func (r *reader) fillBuckets(active map[activity]bool, people entities) map[Bucket]map[client]bool {
	buckets := map[Bucket]map[client]bool{}
	for a := range active {
		if !r.includes(a.home) {
			continue
		}
		c := client{entity: people.present(a.entity), policies: a.policies}
		for _, b := range []Bucket{{}, {Month: a.month}, {a.month, r.pathOf(a.home), a.method}} {
			if buckets[b] == nil {
				buckets[b] = map[client]bool{}
			}
			buckets[b][c] = true
		}
	}
	return buckets
}

func compareBuckets(a, b Bucket) int {
	return cmp.Or(strings.Compare(a.Month, b.Month), strings.Compare(a.Namespace, b.Namespace),
		strings.Compare(a.Method, b.Method))
}

func countOf(b Bucket, clients map[client]bool) Count {
	n := Count{Bucket: b, Clients: len(clients)}
	for c := range clients {
		if c.entity != "" {
			n.Entities++
		}
	}
	n.NonEntities = n.Clients - n.Entities
	return n
}
