package selector

import (
	"strings"
	"testing"
)

var selectors = map[string]Selector{
	"identity.entity.id":                                {Entity, "", ID, ""},
	" identity.entity.name ":                            {Entity, "", Name, ""},
	"identity.entity.metadata":                          {Entity, "", Metadata, ""},
	"identity.entity.metadata.example.com/team":         {Entity, "", Metadata, "example.com/team"},
	"identity.entity.groups.ids":                        {Entity, "", GroupIDs, ""},
	"identity.entity.groups.names":                      {Entity, "", GroupNames, ""},
	"identity.entity.aliases.auth_jwt_01.id":            {AliasByAccessor, "auth_jwt_01", ID, ""},
	"identity.entity.aliases.auth_jwt_01.metadata.name": {AliasByAccessor, "auth_jwt_01", Metadata, "name"},
	"identity.entity.aliases.jwt.custom_metadata.desk":  {AliasByPath, "auth/jwt/", CustomMetadata, "desk"},
	"identity.entity.aliases.auth/eu/jwt/.name":         {AliasByPath, "auth/eu/jwt/", Name, ""},
	"identity.entity.aliases.auth_old/.name":            {AliasByPath, "auth/auth_old/", Name, ""},
	"identity.entity.aliases.auth.name":                 {AliasByPath, "auth/auth/", Name, ""},
	"identity.entity.aliases.corp.example.name":         {AliasByPath, "auth/corp.example/", Name, ""},
	"identity.groups.ids.7.name":                        {GroupByID, "7", Name, ""},
	"identity.groups.names.ops.eu.metadata.zone":        {GroupByName, "ops.eu", Metadata, "zone"},

	"":                                  {},
	"identity.entity":                   {},
	"Identity.entity.id":                {},
	"identity.entity.id.x":              {},
	"identity.entity.metadata.":         {},
	"identity.entity.custom_metadata.x": {},
	"identity.entity.aliases.jwt":       {},
	"identity.entity.aliases..name":     {},
	"identity.groups.names.ops":         {},
	"time.now":                          {},
}

func TestParse(t *testing.T) {
	for text, want := range selectors {
		if got, ok := Parse(text); got != want || ok != (want != Selector{}) {
			t.Errorf("%q: got %+v, %v, want %+v", text, got, ok, want)
		}
	}
}

// FuzzParse checks that an accepted selector is complete.
func FuzzParse(f *testing.F) {
	for text := range selectors {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, ok := Parse(text)
		if ok && (s.Object == 0 || s.Field == 0 || (s.Ref == "") != (s.Object == Entity) || !strings.Contains(text, s.Key)) {
			t.Fatalf("%q: got %+v", text, s)
		}
	})
}
