package jwt

import (
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/storage"
)

// DirectCallbackRoles visits the path of each OIDC role that was evidently written for OpenBao's
// callback_mode=direct. Earlier releases dropped that field, so only the redirect URIs show it: all of
// them name the API. With form_post, that is the usual address.
func (*method) DirectCallbackRoles(s storage.Store, visit func(path string)) {
	var c config
	if json.Unmarshal(s.Find("config").Value, &c) == nil && c.Client.Mode == modeFormPost {
		return
	}
	s.Walk("role/", func(key string, e storage.Entry) bool {
		var r role
		isOIDC := json.Unmarshal(e.Value, &r) == nil && r.Type == typeOIDC
		if isOIDC && !slices.ContainsFunc(r.Browser.Redirects, isClientCallback) {
			visit(key)
		}
		return true
	})
}

// isClientCallback reports whether a redirect URI names anything but the API's own callback.
func isClientCallback(uri string) bool {
	u, err := url.Parse(uri)
	return err != nil || !strings.HasPrefix(u.Path, "/v1/") || !strings.HasSuffix(u.Path, "/oidc/callback")
}
