package field

import "testing"

func TestLoginFieldsAreRefusedUnlessTheyChangeNothing(t *testing.T) {
	for name, c := range map[string]struct{ refused, accepted []any }{
		"callback_mode":               {[]any{"device", "direct", "other", []any{"device"}}, []any{"client", "", nil}},
		"oauth2_metadata":             {[]any{"id_token", []any{"access_token"}}, []any{[]any{}, "", nil}},
		"enable_samaccountname_login": {[]any{true, "true"}, []any{false, "false"}},
		"allowed_organizations":       {[]any{"acme", []any{"acme"}}, []any{[]any{}, ""}},
	} {
		for _, value := range c.refused {
			if CheckIgnored(nil, map[string]any{name: value}, []string{name}) == nil {
				t.Errorf("%s=%v: got no error, want a refusal", name, value)
			}
		}
		for _, value := range c.accepted {
			if err := CheckIgnored(nil, map[string]any{name: value}, []string{name}); err != nil {
				t.Errorf("%s=%v: got %v, want no error", name, value, err)
			}
		}
	}
}
