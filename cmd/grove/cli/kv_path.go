package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// kvPath names a secret or a folder.
type kvPath struct {
	mount     string // without a final slash
	name      string // below the mount; "" for its top folder
	versioned bool   // the mount has version 2
}

// route returns the API path. Only version 2 has a segment, such as "data", before the name.
func (p kvPath) route(segment string) string {
	if !p.versioned {
		segment = ""
	}
	return path.Join(p.mount, segment, p.name)
}

// fullPath joins the flag -mount and an argument.
func (s *kvSession) fullPath(arg string) (string, error) {
	full := exactPath(arg)
	if s.mountFlag != "" {
		full = exactPath("/" + s.mountFlag + "/" + exactName(arg)) // the slash protects the mount's spaces
	}
	switch {
	case full == "":
		return "", errors.New("the path is empty: want MOUNT/NAME, or -mount=MOUNT and NAME")
	case slices.Contains(strings.Split(full, "/"), ".."):
		return "", fmt.Errorf(`path %q: ".." is not allowed, because it could leave the mount`, full)
	}
	if strings.HasSuffix(full, " ") {
		s.warn("The path %q ends in a space, which is a part of the name.", full)
	}
	return path.Clean(full), nil
}

// locate asks the server for the mount of an argument, and for the mount's version.
func (s *kvSession) locate(arg string) (kvPath, error) {
	full, err := s.fullPath(arg)
	if err != nil {
		return kvPath{}, err
	}
	a, err := s.client.Preparatory().Call(s.ctx, http.MethodGet,
		mountLookupPath+cmp.Or(s.mountFlag, full), nil, nil)
	if hasMessage(err, noNamespaceMessage) {
		s.tolerated = err
	}
	if hasStatus(err, http.StatusNotFound) {
		return kvPath{name: full}, nil // a server or proxy without this route has only version 1
	}
	if err != nil {
		return kvPath{}, err
	}
	var mount struct {
		Path    string
		Options struct{ Version string }
	}
	if err := a.DecodeData(&mount); err != nil {
		return kvPath{}, err
	}
	p := kvPath{mount: exactName(mount.Path), versioned: mount.Options.Version == "2"}
	p.name = exactName(strings.TrimPrefix(full, p.mount))
	return p, nil
}

// locateSecret is locate for an argument that must name a secret, and not the top of a mount.
func (s *kvSession) locateSecret(arg string) (kvPath, error) {
	p, err := s.locate(arg)
	if err == nil && p.name == "" {
		err = process.Exit(2, fmt.Errorf("%s/ is a mount: want MOUNT/NAME, or -mount=MOUNT and NAME", p.mount))
	}
	return p, err
}

// refuseFolder refuses a final slash in the argument of a deletion. Otherwise an unset variable in
// secret/shop/$NAME would select the secret "shop".
func refuseFolder(arg string) error {
	if strings.HasSuffix(strings.TrimSpace(arg), "/") {
		return fmt.Errorf("%q is a folder, and nothing was done: name a secret. "+
			"`grove kv erase -recursive` erases a folder", arg)
	}
	return nil
}

// locateVersioned is locateSecret for a feature that only version 2 has.
func (s *kvSession) locateVersioned(arg, feature string) (kvPath, error) {
	p, err := s.locateSecret(arg)
	if err == nil && !p.versioned {
		err = fmt.Errorf("%s not supported on KV Version 1", feature)
	}
	return p, err
}

// hasStatus reports whether err is an error response with the given status.
func hasStatus(err error, status int) bool {
	api, ok := errors.AsType[*client.APIError](err)
	return ok && api.Status == status
}
