package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/internal/planted"
)

// plantedServer returns the path of a server that contains the planted bugs. It builds the server
// into dir unless the options name a binary.
func plantedServer(o options, dir string, bugs []bug) (string, error) {
	if o.binary != "" {
		code, err := os.ReadFile(o.binary)
		if err == nil && !bytes.Contains(code, []byte(planted.Variable)) {
			err = fmt.Errorf("-binary=%s has no planted bugs; -planted -out=DIR leaves such a server in DIR", o.binary)
		}
		return o.binary, err
	}
	overlay, err := overlayOf(bugs)
	if err != nil {
		return "", err
	}
	file, err := overlay.Write(filepath.Join(dir, "overlay"))
	if err != nil {
		return "", err
	}
	return grovetest.Build(dir, "-overlay", file)
}

// overlayOf returns the sources with the bugs. A bug may be listed twice.
func overlayOf(bugs []bug) (*planted.Overlay, error) {
	overlay, err := planted.NewOverlay()
	if err != nil {
		return nil, err
	}
	for i, b := range bugs {
		if slices.ContainsFunc(bugs[:i], func(earlier bug) bool { return earlier.name == b.name }) {
			continue
		}
		for _, e := range b.edits {
			if err := overlay.Edit(b.name, e.file, e.old, e.new); err != nil {
				return nil, err
			}
		}
	}
	return overlay, nil
}
