package secrets

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"reflect"
	"slices"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// comparison is the data of compare.html.
type comparison struct {
	At        location
	From, To  version
	Changes   []change
	Changed   int // may exceed the number of Changes
	Unchanged int
	Err       error
}

// change is a key whose value differs between two versions. A side without the key is nil.
type change struct {
	Key      string
	From, To *hiddenValue
}

func showComparison(c *page.Context, at location) error {
	if err := at.requireMetadata(); err != nil {
		return err
	}
	d := &comparison{At: at}
	if d.From, d.Err = readComparable(c, at, "from"); d.Err == nil {
		d.To, d.Err = readComparable(c, at, "to")
	}
	switch page.Status(d.Err) {
	case 0:
		d.compare()
	case http.StatusNotFound:
		d.To.Number, _ = versionParameter(c, "to") // only fills the form
	default:
		return d.Err
	}
	return c.Render(page.View{
		Template: "compare", Title: "Compare versions", Crumbs: at.crumbsWithSelf(), Assets: assets,
		Status: page.Status(d.Err), Data: d,
		Found: d.Err == nil,
	})
}

// readComparable reads a version that has values.
func readComparable(c *page.Context, at location, parameter string) (version, error) {
	v, err := readSelected(c, at, parameter)
	if page.Status(err) == http.StatusNotFound || err == nil && v.Values == nil {
		v.Number, _ = versionParameter(c, parameter) // readSelected has checked it
		err = page.Errorf(http.StatusNotFound,
			"Version %s is deleted, destroyed or does not exist. Choose another one.", c.Query(parameter))
	}
	return v, err
}

func (d *comparison) compare() {
	keys := maps.Clone(d.From.Values)
	maps.Copy(keys, d.To.Values)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if equalJSON(d.From.Values[key], d.To.Values[key]) {
			d.Unchanged++
		} else if d.Changed++; d.Changed <= maxShownKeys {
			d.Changes = append(d.Changes, change{key, d.side(d.From, key), d.side(d.To, key)})
		}
	}
}

func (d *comparison) side(v version, key string) *hiddenValue {
	if v.Values[key] == nil {
		return nil
	}
	return new(hide(d.At, v, key))
}

// equalJSON compares two values regardless of spaces, escapes and the order of keys. It compares
// numbers by their digits. A missing value equals nothing.
func equalJSON(a, b json.RawMessage) bool {
	var decoded [2]any
	for i, raw := range []json.RawMessage{a, b} {
		d := json.NewDecoder(bytes.NewReader(raw))
		d.UseNumber()
		if d.Decode(&decoded[i]) != nil {
			return false
		}
	}
	return reflect.DeepEqual(decoded[0], decoded[1])
}
