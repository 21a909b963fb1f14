package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

// labelSelector is the subset of a Kubernetes LabelSelector that Vault supports. It selects the
// namespaces that have all of the labels.
type labelSelector struct {
	MatchLabels map[string]string `yaml:"matchLabels"`
}

// parseSelector reads a selector in YAML or JSON. Unknown keys are refused: a misspelled
// matchLabels would select all namespaces.
func parseSelector(text string) (*labelSelector, error) {
	d := yaml.NewDecoder(strings.NewReader(text))
	d.KnownFields(true)
	var s *labelSelector
	if err := d.Decode(&s); err != nil || s == nil {
		return nil, errors.New(`want {"matchLabels": {"KEY": "VALUE"}} in JSON or YAML, without matchExpressions`)
	}
	return s, nil
}

func (s *labelSelector) matches(labels map[string]string) bool {
	for name, want := range s.MatchLabels {
		if got, ok := labels[name]; !ok || got != want {
			return false
		}
	}
	return true
}

// allowsNamespace reports whether a role allows a namespace, by name or by labels. Fetching the
// labels costs a request, so a login runs this check last.
func (m *method) allowsNamespace(
	ctx context.Context, rq *engine.Request, c *config, r *role, namespace string,
) (bool, error) {
	if matchesAny(r.Namespaces, namespace) {
		return true, nil
	}
	if r.NamespaceSelector == "" {
		return false, nil
	}
	selector, err := parseSelector(r.NamespaceSelector)
	if err != nil {
		return false, err
	}
	s, reviewer, err := m.apiServer(ctx, rq, c)
	if err != nil {
		return false, err
	}
	labels, err := namespaceLabels(ctx, s, cmp.Or(reviewer, rq.Text("jwt")), namespace)
	return err == nil && labels != nil && selector.matches(labels), err
}

// namespaceLabels fetches the labels of a namespace. It returns nil if the namespace does not
// exist.
func namespaceLabels(ctx context.Context, s *remote.Server, bearer, namespace string) (map[string]string, error) {
	a, err := s.Do(ctx, remote.Call{
		Method: http.MethodGet, Path: "/api/v1/namespaces/" + url.PathEscape(namespace), Bearer: bearer,
	})
	if err != nil {
		return nil, err
	}
	switch a.Status {
	case http.StatusNotFound:
		return nil, nil
	case http.StatusUnauthorized, http.StatusForbidden:
		return nil, engine.Unreachable("the Kubernetes API does not let token_reviewer_jwt, "+
			"or the service account of this pod, read namespaces: it answers with status %d", a.Status)
	}
	var found struct {
		Metadata struct {
			Labels map[string]string `json:"labels"`
		} `json:"metadata"`
	}
	if err := a.Decode(&found); err != nil {
		return nil, err
	}
	if found.Metadata.Labels == nil {
		return map[string]string{}, nil
	}
	return found.Metadata.Labels, nil
}
