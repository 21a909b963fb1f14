package tokenapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestARoleCannotComeToOnlyDisallow(t *testing.T) {
	t.Parallel()
	both := obj{"allowed_policies": "a", "disallowed_policies": "b"}
	migrated := obj{"disallowed_policies": "b", "allow_all_other_policies": true}
	for name, c := range map[string]struct {
		earlier []obj
		write   obj
		refused bool
	}{
		"a list":                       {nil, obj{"disallowed_policies": "b"}, true},
		"a pattern":                    {nil, obj{"disallowed_policies_glob": "b*"}, true},
		"a blank allow list":           {nil, obj{"disallowed_policies": "b", "allowed_policies": arr{" "}}, true},
		"added to a plain role":        {[]obj{{"orphan": true}}, obj{"disallowed_policies": "b"}, true},
		"the allow list is removed":    {[]obj{both}, obj{"allowed_policies": ""}, true},
		"a mended role is reopened":    {[]obj{migrated, both}, obj{"allowed_policies": ""}, true},
		"all others are allowed":       {nil, obj{"disallowed_policies": "b", "allowed_policies_glob": "*"}, false},
		"added to an allow list":       {[]obj{{"allowed_policies": "a"}}, obj{"disallowed_policies": "b"}, false},
		"both lists are removed":       {[]obj{both}, obj{"allowed_policies": "", "disallowed_policies": ""}, false},
		"a stored role changes":        {[]obj{migrated}, obj{"orphan": true}, false},
		"a stored role disallows more": {[]obj{migrated}, obj{"disallowed_policies": "b,c"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := apitest.NewServer(t)
			for _, body := range c.earlier {
				s.Post(rootID, "auth/token/roles/r", body).Want(204)
			}
			if a := s.Post(rootID, "auth/token/roles/r", c.write); c.refused {
				a.Refused(400, "allowed_policies_glob=*")
			} else {
				a.Want(204)
			}
		})
	}
}
