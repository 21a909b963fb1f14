package run

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/client"
)

const (
	// longestTTL, which the server lowers to its maximum, spares the limited token all renewals. Its limits
	// could forbid them, and it ends with the run token anyway.
	longestTTL    = "87600h"
	defaultPolicy = "default"
	// outsideScope is part of the server's warning that a scope cuts some of a token's own policies.
	outsideScope = "scope leaves these of its policies without effect"
)

func (j *Job) hasLimits() bool { return len(j.Limits)+len(j.Policies) > 0 }

// commandToken returns the token for the command, which it creates below the run token if the job has limits.
func (h *holder) commandToken(ctx context.Context) (string, error) {
	if !h.job.hasLimits() {
		return h.client.Token, nil
	}
	choice := choosePolicies(h.job.Policies, h.auth)
	response, err := h.createLimited(ctx, choice.policies, choice.scope)
	created, err := parseToken(response, err)
	if err != nil {
		if choice.scope != nil && statusOf(err) == http.StatusForbidden {
			err = fmt.Errorf(`%w; if your policy lists allowed_parameters for %s, add "scope" = [] to them`, err, createPath)
		}
		return "", fmt.Errorf("error creating the limited token below the run token: %w", err)
	}
	for _, warning := range slices.Concat(created.Warnings, response.Advice) {
		switch {
		case strings.Contains(warning, "unrecognized parameters") && strings.Contains(warning, "scope"):
			return "", errors.New("the server cannot apply -policy to the policies of your entity and groups: " +
				"upgrade it, or limit the command with -allow" + adviceToKeep(choice.cut))
		case choice.scope != nil && strings.Contains(warning, outsideScope): // the purpose of -policy
		case !strings.Contains(warning, cappedTTL):
			h.job.Warn("%s", warning)
		}
	}
	return created.Auth.ClientToken, h.job.CheckLimits(response)
}

func (h *holder) createLimited(ctx context.Context, policies, scope []string) (*client.Response, error) {
	body := map[string]any{"display_name": displayName, "ttl": longestTTL, "type": "service"}
	maps.Copy(body, h.job.Limits)
	for field, names := range map[string][]string{"policies": policies, "scope": scope} {
		if len(names) > 0 {
			body[field] = names
		}
	}
	return h.client.InNamespace(h.home).Call(ctx, http.MethodPost, createPath, nil, body)
}

// policyChoice holds the fields that limit a child to some policies. A child keeps the entity of its
// parent, whose policies only a scope can take away.
type policyChoice struct {
	policies []string
	// scope is nil unless there is something to cut now, because it also cuts the policies that token roles
	// give to the command's tokens.
	scope []string
	cut   []string // the policies of the entity and its groups that the scope takes away
}

// adviceToKeep returns the end of a message with the flags for some policies, or "" without any.
func adviceToKeep(cut []string) string {
	if len(cut) == 0 {
		return ""
	}
	return "; to keep those policies, add -policy=" + strings.Join(cut, " -policy=")
}

// explainFailure names the policies that a failed command may have missed.
func (h *holder) explainFailure() {
	if cut := choosePolicies(h.job.Policies, h.auth).cut; len(cut) > 0 {
		h.job.Warn("the failed command had only the named policies of your entity and groups, and not the others%s",
			adviceToKeep(cut))
	}
}

func choosePolicies(asked []string, parent *api.SecretAuth) (c policyChoice) {
	if len(asked) == 0 || parent.EntityID == "" {
		return policyChoice{policies: asked}
	}
	for _, name := range asked {
		name = strings.ToLower(strings.TrimSpace(name))
		if name == "root" {
			return policyChoice{policies: asked}
		}
		c.scope = append(c.scope, name)
		if slices.Contains(parent.TokenPolicies, name) || !slices.Contains(parent.IdentityPolicies, name) {
			c.policies = append(c.policies, name) // the server refuses a name that the parent lacks
		}
	}
	if slices.Contains(parent.Policies, defaultPolicy) || slices.Contains(parent.TokenPolicies, "root") {
		c.scope = append(c.scope, defaultPolicy)
	}
	if len(c.policies) == 0 && slices.Contains(parent.TokenPolicies, defaultPolicy) {
		c.policies = []string{defaultPolicy}
	}
	isKept := func(name string) bool { return slices.Contains(c.scope, name) }
	c.cut = slices.DeleteFunc(slices.Clone(parent.IdentityPolicies), isKept)
	// A child that names no policies gets all of its parent's.
	if len(c.policies) > 0 && len(c.cut) == 0 {
		c.scope = nil
	}
	return c
}
