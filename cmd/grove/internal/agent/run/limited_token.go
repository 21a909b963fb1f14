package run

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/policy"
)

// longestTTL, which the server lowers to its maximum, spares the limited token all renewals. Its limits
// could forbid them, and it ends with the run token anyway.
const longestTTL = "87600h"

func (j *Job) hasLimits() bool { return len(j.Limits)+len(j.Policies) > 0 }

// commandToken returns the token for the command, which it creates below the run token if the job has limits.
func (h *holder) commandToken(ctx context.Context) (string, error) {
	if !h.job.hasLimits() {
		return h.client.Token, nil
	}
	body := map[string]any{"display_name": displayName, "ttl": longestTTL, "type": "service"}
	maps.Copy(body, h.job.Limits)
	if len(h.job.Policies) > 0 {
		body["policies"] = h.job.Policies
	}
	response, err := h.client.InNamespace(h.home).Call(ctx, http.MethodPost, createPath, nil, body)
	created, err := parseToken(response, err)
	if err != nil {
		return "", fmt.Errorf("error creating the limited token below the run token: %w", err)
	}
	if len(h.job.unnamed(created.Auth.IdentityPolicies)) > 0 {
		return "", errors.New("the server cannot apply -policy to the policies of your entity and groups: " +
			"upgrade it, or limit the command with -allow")
	}
	for _, warning := range slices.Concat(created.Warnings, response.Advice) {
		if !strings.Contains(warning, cappedTTL) {
			h.job.Warn("%s", warning)
		}
	}
	return created.Auth.ClientToken, h.job.CheckLimits(response)
}

// unnamed returns those of the policies that -policy is meant to withhold from the command.
func (j *Job) unnamed(policies []string) []string {
	if len(j.Policies) == 0 {
		return nil
	}
	named := append(engine.ParsePolicies(j.Policies), policy.Default)
	if slices.Contains(named, policy.Root) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(policies), func(name string) bool { return slices.Contains(named, name) })
}

// explainFailure names the policies that a failed command may have missed.
func (h *holder) explainFailure() {
	if cut := h.job.unnamed(h.auth.IdentityPolicies); len(cut) > 0 {
		h.job.Warn("the failed command had only the named policies of your entity and groups, and not the others; "+
			"to keep those policies, add -policy=%s", strings.Join(cut, " -policy="))
	}
}
