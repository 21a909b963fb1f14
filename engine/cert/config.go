package cert

import (
	"context"

	"github.com/tokengrove/grove/engine"
)

// config is the stored configuration of a mount.
type config struct {
	// DisableBinding allows the renewal of a token without the certificate of its login.
	DisableBinding bool `json:"disable_binding,omitempty"`
	// AliasMetadata copies the metadata of the token to the alias.
	AliasMetadata bool `json:"enable_identity_alias_metadata,omitempty"`
	// OCSPCacheSize is stored but has no effect, because OCSP responses are not cached.
	OCSPCacheSize int64 `json:"ocsp_cache_size,omitempty"`
}

const configKey = "config"

func loadConfig(tx *engine.Tx) (config, error) {
	var c config
	_, err := tx.Load(configKey, &c)
	return c, err
}

func readConfig(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadConfig(rq.Storage)
	if err != nil {
		return nil, err
	}
	return &engine.Response{Data: map[string]any{
		"disable_binding": c.DisableBinding, "enable_identity_alias_metadata": c.AliasMetadata,
		"ocsp_cache_size": c.OCSPCacheSize,
	}}, nil
}

func writeConfig(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadConfig(rq.Storage)
	if err != nil {
		return nil, err
	}
	engine.Set(rq.Values, "disable_binding", &c.DisableBinding)
	engine.Set(rq.Values, "enable_identity_alias_metadata", &c.AliasMetadata)
	engine.Set(rq.Values, "ocsp_cache_size", &c.OCSPCacheSize)
	rs := &engine.Response{}
	if c.OCSPCacheSize != 0 {
		rs.Warnings = append(rs.Warnings, "ocsp_cache_size has no effect: OCSP responders are asked at every login")
	}
	return rs, rq.Storage.Save(configKey, c)
}
