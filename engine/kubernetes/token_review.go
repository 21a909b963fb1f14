package kubernetes

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

// tokenReview holds the fields of an authentication.k8s.io/v1 TokenReview that Grove uses.
type tokenReview struct {
	APIVersion string       `json:"apiVersion"`
	Kind       string       `json:"kind"`
	Spec       reviewSpec   `json:"spec"`
	Status     reviewStatus `json:"status,omitzero"`
}

type reviewSpec struct {
	Token     string   `json:"token"`
	Audiences []string `json:"audiences,omitempty"`
}

type reviewStatus struct {
	Authenticated bool `json:"authenticated"`
	// Audiences is a subset of the requested audiences, or the API's own if none were requested.
	Audiences []string `json:"audiences,omitempty"`
	User      struct {
		Username string `json:"username"`
		UID      string `json:"uid"`
	} `json:"user,omitzero"`
}

const reviewPath = "/apis/authentication.k8s.io/v1/tokenreviews"

// reviewToken sends a TokenReview and returns the token's service account. It returns nil if the
// token is not a valid service account token.
func reviewToken(ctx context.Context, s *remote.Server, reviewer, text string, audiences []string) (*account, error) {
	bearer := cmp.Or(reviewer, text)
	a, err := s.Do(ctx, remote.Call{Method: http.MethodPost, Path: reviewPath, Bearer: bearer, Body: tokenReview{
		APIVersion: "authentication.k8s.io/v1", Kind: "TokenReview",
		Spec: reviewSpec{Token: text, Audiences: audiences},
	}})
	if err != nil {
		return nil, err
	}
	if a.Status == http.StatusUnauthorized || a.Status == http.StatusForbidden {
		if reviewer == "" {
			return nil, nil // the client's own token was rejected
		}
		return nil, engine.Unreachable("the Kubernetes API does not let token_reviewer_jwt, "+
			"or the service account of this pod, review tokens: it answers with status %d", a.Status)
	}
	var r tokenReview
	if err := a.Decode(&r); err != nil {
		return nil, err
	}
	if r.Kind != "TokenReview" {
		return nil, engine.Unreachable("the Kubernetes API returned a response that is not a TokenReview")
	}
	return r.Status.account(audiences), nil
}

// account returns the service account that was authenticated for one of the audiences, or nil.
func (s *reviewStatus) account(audiences []string) *account {
	switch {
	case !s.Authenticated:
		return nil
	case len(audiences) > 0 &&
		!slices.ContainsFunc(s.Audiences, func(a string) bool { return slices.Contains(audiences, a) }):
		return nil
	}
	parts := strings.Split(s.User.Username, ":") // system:serviceaccount:NAMESPACE:NAME
	if len(parts) != 4 || parts[0] != "system" || parts[1] != "serviceaccount" {
		return nil // not a service account
	}
	return &account{Namespace: parts[2], Name: parts[3], UID: s.User.UID}
}
