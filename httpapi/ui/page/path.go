package page

import (
	"net/http"
	"strings"
)

// APIPath is a path below /v1/. It validates each user-supplied segment, so that a name with "/" or
// ".." cannot select another route. A call with an invalid path fails with status 400.
type APIPath struct {
	text string
	sudo bool
	err  error
}

// Path returns a trusted prefix followed by names of one segment each.
func Path(prefix string, names ...string) APIPath { return APIPath{text: prefix}.Join(names...) }

// Join appends names of one segment each.
func (p APIPath) Join(names ...string) APIPath {
	for _, name := range names {
		if name == "" || name == "." || name == ".." || strings.Contains(name, "/") {
			p.err = Errorf(http.StatusBadRequest,
				`%q is not a valid name: it must not be empty, "." or "..", or contain a slash.`, name)
		}
		if p.text != "" && !strings.HasSuffix(p.text, "/") {
			p.text += "/"
		}
		p.text += name
	}
	return p
}

// JoinNested appends a name that may have several segments, such as the path of a mount. The caller
// must rule out names whose last segment selects a route below the object.
func (p APIPath) JoinNested(name string) APIPath {
	return p.Join(strings.Split(strings.TrimSuffix(name, "/"), "/")...)
}

// Sudo marks a path that requires the sudo capability, so that a refusal mentions it.
func (p APIPath) Sudo() APIPath {
	p.sudo = true
	return p
}

// String returns the path as policies name it.
func (p APIPath) String() string { return p.text }
