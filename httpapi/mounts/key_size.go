package mounts

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/internal/pemfile"
)

// checkKeySizes refuses an oversized key in any field of a schema that can hold PEM. A team could otherwise
// make each login or TLS handshake of its mount compute for minutes.
func checkKeySizes(s *engine.Schema, sent engine.Values) error {
	if s == nil {
		return nil
	}
	groups := slices.Clone(s.Groups)
	for _, v := range s.Variants {
		groups = append(groups, v.Groups...)
	}
	for _, g := range groups {
		for _, f := range g.Fields {
			if f.Format != engine.Multiline {
				continue
			}
			err := pemfile.CheckKeySizes(sent.Text(f.Name))
			for _, text := range sent.Strings(f.Name) {
				err = cmp.Or(err, pemfile.CheckKeySizes(text))
			}
			if err != nil {
				return engine.Invalid("%s: %v in a namespace", f.Name, err)
			}
		}
	}
	return nil
}
