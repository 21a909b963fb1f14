package kvapi

import (
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
)

// Vault's bounds of custom metadata. The lengths are in bytes.
const (
	maxCustomKeys  = 64
	maxCustomKey   = 128
	maxCustomValue = 512
)

func invalidCustomMetadata(format string, args ...any) error {
	return apierror.BadRequest("custom_metadata validation failed: "+format, args...)
}

// customTexts validates custom metadata, and converts numbers and booleans to texts.
func customTexts(sent map[string]any) (map[string]string, error) {
	if len(sent) > maxCustomKeys {
		return nil, invalidCustomMetadata("payload must contain at most %d keys, provided %d", maxCustomKeys, len(sent))
	}
	unprintable := func(r rune) bool { return !unicode.IsPrint(r) }
	texts := make(map[string]string, len(sent))
	for _, key := range slices.Sorted(maps.Keys(sent)) {
		v, _, _, err := field.Decode(engine.Fields{"value": engine.Text}, map[string]any{"value": sent[key]}, nil)
		switch value := v.Text("value"); {
		case key == "" || len(key) > maxCustomKey:
			return nil, invalidCustomMetadata("length of key %.200q is %d but must be 0 < len(key) <= %d",
				key, len(key), maxCustomKey)
		case strings.ContainsFunc(key, unprintable):
			return nil, invalidCustomMetadata("key %q contains unprintable characters", key)
		case err != nil:
			return nil, invalidCustomMetadata("value for key %q must be a string", key)
		case value == "" || len(value) > maxCustomValue:
			return nil, invalidCustomMetadata("length of value for key %q is %d but must be 0 < len(value) <= %d",
				key, len(value), maxCustomValue)
		case strings.ContainsFunc(value, unprintable):
			return nil, invalidCustomMetadata("value for key %q contains unprintable characters", key)
		default:
			texts[key] = value
		}
	}
	return texts, nil
}

// sealCustomMetadata validates and encrypts the custom metadata of a secret.
func sealCustomMetadata(n *request.Node, p *fsm.SecretPath, sent map[string]any) (*fsm.CustomMetadata, error) {
	texts, err := customTexts(sent)
	if err != nil || len(texts) == 0 {
		return &fsm.CustomMetadata{}, err
	}
	sealed, key, err := seal(n, texts)
	if err != nil {
		return nil, err
	}
	return &fsm.CustomMetadata{Sealed: sealed, Binding: key.appendBindings(nil, p, kv.CustomMetadata, 1)}, nil
}

// patchCustomMetadata merges the custom metadata of the request into those of s.
func patchCustomMetadata(
	rq *request.Context, t kv.Table, p *fsm.SecretPath, s *kv.Secret,
) (*fsm.CustomMetadata, error) {
	value, err := openCustomMetadata(rq.Node, t, p, s)
	if err != nil {
		return nil, err
	}
	present, err := field.ReadJSON(value)
	if err != nil {
		return nil, err
	}
	if rq.Input.Data["custom_metadata"] == nil {
		present = nil // in a merge patch, null removes the whole object
	}
	c, err := sealCustomMetadata(rq.Node, p, engine.MergePatch(present, rq.Fields.Object("custom_metadata")))
	if err != nil {
		return nil, err
	}
	row, _ := t.Version(p.Name, kv.CustomMetadata)
	c.IsPatch, c.Patched = true, []byte(row.Binding)
	return c, nil
}
