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

// secretReader reads each secret once, however its path is spelled, because a second read would create
// another database user.
type secretReader struct {
	holder    *holder
	locations map[string]Location
	secrets   map[Location]fields
}

// readVariables returns the job's variables as NAME=VALUE. environment has the command's other variables.
func (h *holder) readVariables(ctx context.Context, environment []string) ([]string, error) {
	r := secretReader{h, map[string]Location{}, map[Location]fields{}}
	set := newVariableSet(environment, h.job.UpperCase)
	for _, v := range h.job.Variables {
		at, err := r.read(ctx, v.Path)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", v.Name, err)
		}
		if err := set.addNamed(v, at, r.secrets[at]); err != nil {
			return nil, err
		}
	}
	for _, whole := range h.job.WholeSecrets {
		at, err := r.read(ctx, whole.Path)
		if err != nil {
			return nil, err
		}
		if err := set.addWhole(whole, at, r.secrets[at]); err != nil {
			return nil, err
		}
	}
	return set.variables, nil
}

// read returns the key of a secret in r.secrets.
func (r *secretReader) read(ctx context.Context, path string) (at Location, err error) {
	at, known := r.locations[path]
	if !known {
		if at, err = r.holder.job.Locate(r.holder.client, path); err != nil {
			return at, fmt.Errorf("error reading %s: %w", path, err)
		}
		r.locations[path] = at
	}
	if r.secrets[at] == nil {
		r.secrets[at], err = r.holder.readSecret(ctx, at)
	}
	return at, err
}

// readSecret reads a secret, and keeps its lease alive if it has one.
func (h *holder) readSecret(ctx context.Context, at Location) (fields, error) {
	response, err := h.client.Call(ctx, http.MethodGet, at.Route, nil, nil)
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
		if err := h.keepLease(ctx, at.Route, secret); err != nil {
			return nil, err
		}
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
