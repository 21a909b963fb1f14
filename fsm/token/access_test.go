package token

import "testing"

func TestOnlyALimitedTokenWithAnAccessPathIsAnAccessToken(t *testing.T) {
	limited := Limits{Generations: 1}.Pack()
	signIn := Access{Kind: SignIn, Target: "default", Client: "wiki"}
	consent := Access{Kind: Consent, Target: "notes", Client: "agent"}
	exchanged := Access{Kind: Exchanged, Target: "notes", Client: "agent"}
	for name, tc := range map[string]struct {
		record Record
		want   Access
	}{
		"sign-in":               {Record{Path: signIn.Path(), Limits: limited}, signIn},
		"consent":               {Record{Path: consent.Path(), Limits: limited}, consent},
		"child of a consent":    {Record{Path: exchanged.Path(), Limits: limited}, exchanged},
		"wrapping token":        {record: Record{Path: consent.Path()}},
		"another OAuth2 route":  {record: Record{Path: "sys/grove/oauth2/resources/notes", Limits: limited}},
		"role with such a name": {record: Record{Path: "auth/token/create/" + consent.Path(), Limits: limited}},
	} {
		if got := tc.record.Access(); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}
