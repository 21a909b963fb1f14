package transitui

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

// key is the data of a read.
type key struct {
	Type            string
	Derived         bool
	Convergent      bool `json:"convergent_encryption"`
	Exportable      bool
	Imported        bool `json:"imported_key"`
	SoftDeleted     bool `json:"soft_deleted"`
	DeletionAllowed bool `json:"deletion_allowed"`
	Encrypts        bool `json:"supports_encryption"`
	Signs           bool `json:"supports_signing"`
	Latest          int  `json:"latest_version"`
	MinDecryption   int  `json:"min_decryption_version"`
	MinEncryption   int  `json:"min_encryption_version"`
	MinAvailable    int  `json:"min_available_version"`
	KeepVersions    int  `json:"keep_versions"`
	PeriodSeconds   int  `json:"auto_rotate_period"`
	Keys            map[int]version
}

// Period returns the age at which the key is rotated.
func (k *key) Period() time.Duration { return time.Duration(k.PeriodSeconds) * time.Second }

// HasRetired reports whether versions are out of use, and not destroyed.
func (k *key) HasRetired() bool { return k.MinDecryption > max(1, k.MinAvailable) }

// shownVersions bounds the table of a key that rotates often.
const shownVersions = 20

// Versions returns the newest versions, the latest first.
func (k *key) Versions() (newest []version) {
	for _, n := range slices.Backward(slices.Sorted(maps.Keys(k.Keys))) {
		v := k.Keys[n]
		if v.Number = n; len(newest) < shownVersions {
			newest = append(newest, v)
		}
	}
	return newest
}

type version struct {
	Number  int
	Created time.Time
	Public  string
}

// UnmarshalJSON reads the time of a symmetric version, or the object of any other.
func (v *version) UnmarshalJSON(text []byte) error {
	var unix int64
	if json.Unmarshal(text, &unix) == nil {
		v.Created = time.Unix(unix, 0)
		return nil
	}
	return json.Unmarshal(text, &struct {
		Created *time.Time `json:"creation_time"`
		Public  *string    `json:"public_key"`
	}{&v.Created, &v.Public})
}

// keyView is the data of key.html.
type keyView struct {
	At                                 location
	Key                                *key  // nil if the user may only use the key
	ReadErr                            error // says why
	Encryption, Decryption             *trial
	CanRotate, CanConfigure, CanDelete bool
}

func readKeyView(c *page.Context, at location) (*keyView, error) {
	v, path := &keyView{At: at}, at.path("keys")
	can := c.CanEach(
		page.Need(at.path("encrypt").String(), "update"), page.Need(at.path("decrypt").String(), "update"),
		page.Need(path.Join("rotate").String(), "update"), page.Need(path.Join("config").String(), "update"),
		page.Need(path.String(), "delete"))
	switch v.ReadErr = c.Read(path, nil, &v.Key); {
	case page.Status(v.ReadErr) == http.StatusNotFound:
		return nil, page.Errorf(http.StatusNotFound, "There is no key %s.", at.Name)
	case v.ReadErr != nil && (page.Status(v.ReadErr) != http.StatusForbidden || !slices.Contains(can[:3], true)):
		return nil, v.ReadErr
	}
	k := v.Key
	usable := k == nil || k.Encrypts && !k.SoftDeleted
	if can[0] && usable {
		v.Encryption = &trial{Verb: "encrypt", Action: at.URL("/encrypt"), AsksForContext: k == nil || k.Derived}
	}
	if can[1] && usable {
		v.Decryption = &trial{Verb: "decrypt", Action: at.URL("/decrypt"), AsksForContext: k == nil || k.Derived}
	}
	v.CanRotate, v.CanConfigure, v.CanDelete = can[2], can[3] && k != nil, can[4] && k != nil && k.DeletionAllowed
	return v, nil
}

func showKey(c *page.Context, at location) error {
	v, err := readKeyView(c, at)
	if err != nil {
		return err
	}
	return at.render(c, page.View{Template: "key", Data: v})
}

func confirmRotation(c *page.Context, at location) error {
	v, err := readKeyView(c, at)
	if err != nil {
		return err
	}
	return at.render(c, page.View{Template: "rotate", Title: "Rotate " + at.Name, Data: v})
}

func rotate(c *page.Context, at location) error {
	var k key
	if err := c.Write(at.path("keys").Join("rotate"), nil, &k); err != nil {
		return err
	}
	return c.RedirectWithFlash(at.URL(""), fmt.Sprintf("Rotated the key %s to version %d.", at.Name, k.Latest))
}
