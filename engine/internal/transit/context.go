package transit

import (
	"slices"

	"github.com/tokengrove/grove/engine"
)

// strictKeyVersion is the cluster version from which a new key is Strict. Earlier nodes ignore that setting,
// and drop it when they save the key.
const strictKeyVersion = 11

func createsStrictKeys(rq *engine.Request) bool {
	return rq.SupportsVersion == nil || rq.SupportsVersion(strictKeyVersion)
}

func hasContext(item engine.Values) bool { return item.Text("context") != "" }

// uselessField is a field that would have no effect, although the client may rely on it to separate data.
type uselessField struct{ name, cause, remedy string }

var (
	contextOfUnderivedKey = &uselessField{
		"context", "the key is not derived", "omit it, or use a key that was created with derived=true",
	}
	contextOfHMAC = &uselessField{
		"context", "the key of an HMAC is never derived", "omit it, and use one key for each context",
	}
)

// uselessContext returns the reason why the key would ignore the context of an item, or nil.
func (k *key) uselessContext(item engine.Values, isHMAC bool) *uselessField {
	switch {
	case !hasContext(item):
		return nil
	case isHMAC:
		return contextOfHMAC
	case !k.Derived:
		return contextOfUnderivedKey
	}
	return nil
}

// uselessBesideBatch returns the fields that a client may believe to protect all items.
func (k *key) uselessBesideBatch(items []engine.Values) (all []*uselessField) {
	for _, name := range []string{"context", "associated_data"} {
		differs := func(item engine.Values) bool { return item.Text(name) != k.rq.Text(name) }
		if k.rq.Text(name) != "" && slices.ContainsFunc(items, differs) {
			all = append(all, &uselessField{name, "it stands beside batch_input", "send it in each item"})
		}
	}
	return all
}

// checkUseless refuses f if the key is Strict, or if a policy restricts the values of f. Otherwise it adds
// a warning, because the clients of an old key may send the field. f may be nil.
func (k *key) checkUseless(f *uselessField) error {
	if f == nil {
		return nil
	}
	text := f.name + " has no effect and separates nothing, because " + f.cause
	switch restricts := k.rq.Client.RestrictsValues; {
	case k.Strict:
		return engine.Invalid("%s: %s", text, f.remedy)
	case restricts != nil && restricts(f.name):
		return engine.Invalid("%s, but a policy of the token relies on it: an administrator must move the data to a "+
			"derived key or to one key for each context, or remove that rule", text)
	}
	if warning := text + ": " + f.remedy; !slices.Contains(k.warnings, warning) {
		k.warnings = append(k.warnings, warning)
	}
	return nil
}

// checkContext is checkUseless for the context of a request without items.
func (k *key) checkContext() error { return k.checkUseless(k.uselessContext(k.rq.Values, false)) }
