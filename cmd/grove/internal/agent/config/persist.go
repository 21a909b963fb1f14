package config

import "cmp"

// Persist describes the persistent cache.
type Persist struct {
	Path        string // a folder
	AccountFile string // has the token of the service account
	// Discard is set only by an explicit keep_after_import = false. The injector never sets the option,
	// and its sidecar needs the cache again after a restart.
	Discard     bool
	ExitOnError bool
}

// decodePersist returns nil without a usable block persist.
func decodePersist(cache *block) (p *Persist) {
	for _, b := range cache.labeled("persist") {
		p = &Persist{
			Path: b.text("path"), AccountFile: cmp.Or(b.text("service_account_token_file"), ServiceAccountToken),
			Discard: !b.boolean("keep_after_import", true), ExitOnError: b.boolean("exit_on_err", false),
		}
		if b.label != "kubernetes" || p.Path == "" {
			cache.warn("persist", `ignored, because it needs the type "kubernetes" and a path`)
			p = nil
		}
	}
	return p
}
