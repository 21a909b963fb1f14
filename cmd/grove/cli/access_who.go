package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/auditlog/review"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/wire"
)

// holdersReport joins the pages of an answer.
type holdersReport struct {
	Path       string `json:"path"`
	Capability string `json:"capability"`
	review.Basis
	Changed bool                `json:"changed"`
	Holders []wire.AccessHolder `json:"holders"`
}

func newAccessWho(env *process.Env) *cobra.Command {
	var capability string
	c := reviewCommand(env, "who PATH", "List the people, roles and tokens that can reach a path", cobra.ExactArgs(1),
		func(s *session, args []string) (*reviewReport, error) {
			path, err := reviewedPath(args[0])
			if err = cmp.Or(err, s.refuseEmptyFlags("capability")); err != nil {
				return nil, err
			}
			query := url.Values{"path": {path}}
			if capability != "" {
				query.Set("capability", capability)
			}
			r, err := s.readHolders(query)
			if r == nil {
				return nil, err
			}
			return r.report(err), nil
		})
	c.Flags().StringVar(&capability, "capability", "", "list only the holders of this capability, such as read")
	return c
}

// reviewedPath keeps a final slash, which marks a folder.
func reviewedPath(arg string) (string, error) {
	path := exactPath(arg)
	switch {
	case path == "":
		return "", errors.New("the path is empty: want an API path, or a secret such as secret/prod/db")
	case slices.ContainsFunc(strings.Split(path, "/"), func(s string) bool { return s == "" || s == "." || s == ".." }):
		return "", fmt.Errorf(`path %q: a segment cannot be empty, "." or ".."`, path)
	case strings.HasSuffix(strings.TrimSpace(arg), "/"):
		return path + "/", nil
	}
	return path, nil
}

// readHolders follows all pages. If a later page fails, it returns the earlier ones with the error.
func (s *session) readHolders(query url.Values) (r *holdersReport, _ error) {
	for {
		var page wire.AccessHolders
		if err := s.readPage(wire.AccessHoldersPath, query, &page); err != nil {
			return r, err
		}
		if r == nil {
			r = &holdersReport{Path: page.Path, Capability: page.Capability, Holders: []wire.AccessHolder{}}
			r.Basis = review.Basis{Namespace: s.namespaceFolder(), Index: page.Index, Warnings: wire.OrEmpty(page.Warnings)}
		}
		r.Period.Include(page.Time)
		r.Holders = append(r.Holders, page.Holders...)
		r.Unseen, r.Changed = page.Unseen, r.Changed || page.Changed
		if r.Complete = page.Next == ""; r.Complete {
			return r, nil
		}
		query.Set("after", page.Next)
	}
}

// readPage decodes the data of a GET request with parameters.
func (s *session) readPage(path string, query url.Values, into any) error {
	a, err := s.do(request{action: "reading " + path, method: http.MethodGet, path: path, query: query})
	if err != nil {
		return err
	}
	return a.DecodeData(into)
}

// namespaceFolder returns the namespace of the command with a final slash, or "" for the root namespace.
func (s *session) namespaceFolder() string {
	return strings.TrimPrefix(s.client.Namespace()+"/", "/")
}

const changedDuringReview = "policies or identities have changed during the review, " +
	"so it may mix two states: repeat it for an exact list"

// report takes the error that has ended the pages early, or nil.
func (r *holdersReport) report(cause error) *reviewReport {
	if r.Changed {
		r.Warnings = append(r.Warnings, changedDuringReview)
	}
	slices.SortStableFunc(r.Holders, func(a, b wire.AccessHolder) int {
		return cmp.Or(compareKinds(a.Kind, b.Kind), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	title := "Holders of " + cmp.Or(r.Capability, "access") + " on " + r.Path
	table := newTitledTable(title, "Kind,Name,When,Capabilities,Granted by,Conditions")
	all := newTitledTable(title, "Kind,Namespace,Name,ID,Entity,Entity ID,When,Capabilities,Granted by,Conditions")
	for _, h := range r.Holders {
		rights := []string{
			strings.ReplaceAll(h.When, "_", " "), strings.Join(h.Capabilities, ", "), describeGrants(h.Grants),
			strings.Join(h.Conditions, "; "),
		}
		table.add(append([]string{strings.ReplaceAll(h.Kind, "_", " "), describeHolder(&h)}, rights...)...)
		all.add(append([]string{h.Kind, h.Namespace, h.Name, h.ID, h.EntityName, h.EntityID}, rights...)...)
	}
	out := &reviewReport{Basis: r.Basis, value: r, table: table, csvTable: all}
	if cause != nil {
		out.cut = fmt.Errorf("the list is cut after %s: %w", pluralize(int64(len(r.Holders)), "holder"), cause)
	}
	return out
}

// holderKinds is the order of a report.
var holderKinds = []string{
	wire.HolderGroup, wire.HolderEntity, wire.HolderLoginRole, wire.HolderTokenRole, wire.HolderOffer, wire.HolderToken,
}

func compareKinds(a, b string) int {
	return slices.Index(holderKinds, a) - slices.Index(holderKinds, b)
}

// describeHolder returns the name with which the other commands find a holder.
func describeHolder(h *wire.AccessHolder) string {
	switch h.Kind {
	case wire.HolderEntity, wire.HolderGroup:
		return h.Namespace + h.Name
	case wire.HolderToken:
		return h.ID + " (" + h.Namespace + cmp.Or(h.EntityName, h.Label, h.Name) + ")"
	}
	return h.Namespace + h.ID
}

func describeGrants(grants []wire.AccessGrant) string {
	texts := make([]string, len(grants))
	for i, g := range grants {
		texts[i] = g.Policy
		if g.Rule != "" {
			texts[i] += " (" + g.Rule + ")"
		}
		if g.Group != "" {
			texts[i] += " through the group " + g.Group
		}
		if g.Via != "" {
			texts[i] += " through " + g.Via
		}
	}
	return strings.Join(texts, "; ")
}
