package run

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// Location is the place of a secret in the API.
type Location struct {
	Route     string // below /v1/
	Versioned bool   // in a KV mount of version 2
}

// fields are the decoded JSON values of a secret.
type fields map[string]any

// readVariables returns the job's variables as NAME=VALUE. It reads each secret once, however its path is
// spelled, because a second read would create another database user.
func (t *tree) readVariables(ctx context.Context) (variables []string, err error) {
	locations, secrets := map[string]Location{}, map[Location]fields{}
	for _, v := range t.job.Variables {
		at, known := locations[v.Path]
		if !known {
			if at, err = t.job.Locate(t.client, v.Path); err != nil {
				return nil, fmt.Errorf("%s: error reading %s: %w", v.Name, v.Path, err)
			}
			locations[v.Path] = at
		}
		if secrets[at] == nil {
			if secrets[at], err = t.readSecret(ctx, at); err != nil {
				return nil, fmt.Errorf("%s: %w", v.Name, err)
			}
		}
		value, err := secrets[at].value(v)
		if err != nil {
			return nil, err
		}
		variables = append(variables, v.Name+"="+value)
	}
	return variables, nil
}

// readSecret reads a secret, and keeps its lease alive if it has one.
func (t *tree) readSecret(ctx context.Context, at Location) (fields, error) {
	response, err := t.client.Call(ctx, http.MethodGet, at.Route, nil, nil)
	if statusOf(err) == http.StatusNotFound || err == nil && response.Data() == nil {
		return nil, process.Exit(2, fmt.Errorf("no value found at %s", at.Route))
	} else if err != nil {
		return nil, fmt.Errorf("error reading %s: %w", at.Route, err)
	}
	secret, err := api.ParseSecret(bytes.NewReader(response.Body))
	if err != nil {
		return nil, fmt.Errorf("error reading %s: %w", at.Route, err)
	}
	if secret.LeaseID != "" {
		t.leases = append(t.leases, secret.LeaseID)
		t.keepAlive("the lease of "+at.Route, secret)
	}
	data := response.Data()
	if at.Versioned {
		data, _ = data["data"].(map[string]any)
	}
	return data, nil
}

// value returns a text as it is, and any other value as JSON.
func (f fields) value(v Variable) (string, error) {
	switch value := f[v.Field].(type) {
	case nil:
		return "", fmt.Errorf("%s: %s has no value in the field %q; its fields are %q",
			v.Name, v.Path, v.Field, slices.Sorted(maps.Keys(f)))
	case string:
		return value, nil
	default:
		var text strings.Builder
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		err := encoder.Encode(value)
		return strings.TrimSuffix(text.String(), "\n"), err
	}
}
