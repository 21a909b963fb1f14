package cli

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/cmd/grove/auditlog/review"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/wire"
)

func newAccessUnused(env *process.Env) *cobra.Command {
	return reviewCommand(env, "unused FILE…", "List the holders, roles and secret IDs without a request in audit files",
		cobra.MinimumNArgs(1), func(s *session, args []string) (*reviewReport, error) {
			// The files are opened afterwards, so that they reach the creation of each holder.
			all, changed, err := s.readInventory()
			if err != nil {
				return nil, err
			}
			var r *review.Unused
			if err := s.reviewFiles(args, func(files *auditlog.Files, q review.Query) (err error) {
				r, err = review.FindUnused(s.ctx, files, q, all)
				return err
			}); err != nil {
				return nil, err
			}
			if changed {
				r.Warnings = append(r.Warnings, changedDuringReview)
			}
			return reportOfUnused(r), nil
		})
}

func reportOfUnused(r *review.Unused) *reviewReport {
	const title = "Holders without a request"
	table := newTitledTable(title, "State,Kind,Name,Created,Policies")
	all := newTitledTable(title, "State,Kind,Name,ID,Owner,Created,Policies,Reason")
	for _, h := range r.Holders {
		name := describeHolder(&wire.AccessHolder{Kind: h.Kind, ID: h.ID, Name: h.Name, EntityName: h.Owner})
		if h.Kind == review.SecretID {
			name += " (" + h.Owner + ")"
		}
		state, policies := h.State, strings.Join(h.Policies, ", ")
		if r.Complete && h.Reason != "" {
			state += ": " + h.Reason
		}
		table.add(state, strings.ReplaceAll(h.Kind, "_", " "), name, auditTime(h.Created), policies)
		all.add(h.State, h.Kind, h.Name, h.ID, h.Owner, auditTime(h.Created), policies, h.Reason)
	}
	out := &reviewReport{Basis: r.Basis, value: r, table: table, csvTable: all}
	if !r.Complete {
		out.cut = errors.New("the files cannot show that a holder is unused: " + r.Doubt)
	}
	return out
}

// reviewedKinds lists the holders that can be unused.
var reviewedKinds = []string{
	wire.HolderGroup, wire.HolderEntity, wire.HolderLoginRole, wire.HolderTokenRole, wire.HolderToken,
}

// readInventory reads the holders of all policies, and the secret IDs. changed is as in wire.AccessHolders.
func (s *session) readInventory() (all review.Inventory, changed bool, _ error) {
	names, err := s.listKeys(policyPath)
	if err != nil {
		return all, false, err
	}
	if s.client.Namespace() == "" && !slices.Contains(names, policy.Root) {
		names = append(names, policy.Root)
	}
	holders := map[[2]string]*review.Holder{} // by kind and ID
	for _, name := range names {
		r, err := s.readHolders(url.Values{"policy": {name}, "kind": {strings.Join(reviewedKinds, ",")}})
		if err != nil {
			return all, false, err
		}
		changed = changed || r.Changed
		for _, row := range r.Holders {
			addHolder(holders, &row, name)
		}
	}
	all.Holders = slices.SortedFunc(maps.Values(holders), func(a, b *review.Holder) int {
		return cmp.Or(compareKinds(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	err = s.addLoginMethods(&all)
	return all, changed, err
}

// addHolder skips the rows of those that could only obtain the policy.
func addHolder(holders map[[2]string]*review.Holder, row *wire.AccessHolder, policyName string) {
	if row.Namespace != "" || (row.When != wire.AccessNow && row.When != wire.AccessAfterLogin) {
		return
	}
	key := [2]string{row.Kind, row.ID}
	if holders[key] == nil {
		holders[key] = &review.Holder{Kind: row.Kind, ID: row.ID, Name: row.Name, Created: row.Created, LastUsed: row.LastUsed}
	}
	h := holders[key]
	if row.Kind == wire.HolderToken {
		h.Owner = row.EntityName
	}
	if !slices.Contains(h.Policies, policyName) {
		h.Policies = append(h.Policies, policyName)
	}
	for _, g := range row.Grants {
		if g.Group != "" && row.Kind == wire.HolderEntity {
			h.Groups = append(h.Groups, g.Group)
		}
	}
}

// addLoginMethods adds the UUIDs of the login methods, and the secret IDs of the type approle.
func (s *session) addLoginMethods(all *review.Inventory) error {
	var methods map[string]struct{ Type, UUID string }
	if err := s.readPage("sys/auth", nil, &methods); err != nil {
		return err
	}
	all.Methods, all.CreationOf = map[string]string{}, s.creationOfSecretID
	for _, at := range slices.Sorted(maps.Keys(methods)) {
		all.Methods["auth/"+at] = methods[at].UUID
		if methods[at].Type != "approle" {
			continue
		}
		roles, err := s.listKeys("auth/" + at + "role/")
		if err != nil {
			return err
		}
		for _, name := range roles {
			role := "auth/" + at + "role/" + name
			accessors, err := s.listKeys(role + "/secret-id")
			if err != nil {
				return err
			}
			for _, id := range accessors {
				all.Holders = append(all.Holders,
					&review.Holder{Kind: review.SecretID, ID: id, Name: name, Owner: role, Policies: []string{}})
			}
		}
	}
	return nil
}

func (s *session) creationOfSecretID(h *review.Holder) (time.Time, error) {
	a, err := s.write(http.MethodPost, h.Owner+"/secret-id-accessor/lookup", map[string]any{"secret_id_accessor": h.ID})
	if err != nil {
		return time.Time{}, err
	}
	var found struct {
		Created time.Time `json:"creation_time"`
	}
	err = a.DecodeData(&found)
	return found.Created, err
}

// listKeys returns the names in a folder of the API.
func (s *session) listKeys(path string) ([]string, error) {
	a, err := s.list("listing "+path, path, nil)
	if isNotFound(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var list struct{ Keys []string }
	if err := a.DecodeData(&list); err != nil {
		return nil, fmt.Errorf("decoding the list of %s: %w", path, err)
	}
	return list.Keys, nil
}
