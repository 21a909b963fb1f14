package switchapi_test

import (
	"fmt"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

type obj = map[string]any

const (
	root     = apitest.RootID
	switches = "sys/grove/switches"
)

func TestNewClusterEnforcesEverySwitch(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	if rows, _ := s.Get(root, switches).Want(200).At("data.switches").([]any); len(rows) != len(fsm.Switches()) {
		t.Errorf("got %d rows, want one for each of %v", len(rows), fsm.Switches())
	}
	for _, name := range fsm.Switches() {
		s.Get(root, fmt.Sprint(switches, "/", name)).Want(200).Is("data.enforce", true)
		s.Get(root, fmt.Sprint(switches, "/", name, "/affected")).Want(200).Is("data.count", 0.0)
	}
	s.Get(root, switches+"/other").Refused(404, "the switches are delegation")
}

func TestUpgradedClusterWaitsForItsOperator(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Apply(&fsm.SetClusterVersion{Version: fsm.DelegationVersion - 1})
	for _, name := range fsm.Switches() {
		s.Post(root, fmt.Sprint(switches, "/", name), obj{"enforce": true}).Refused(400, "finish the upgrade")
	}
	s.RaiseClusterVersion()
	for _, name := range fsm.Switches() {
		path := fmt.Sprint(switches, "/", name)
		s.Get(root, path).Is("data.enforce", false)
		s.Post(root, path, obj{"enforce": ""}).Refused(400, "want true or false")
		for _, enforce := range []bool{true, true, false} {
			s.Post(root, path, obj{"enforce": enforce}).Want(204)
			s.Get(root, path).Is("data.enforce", enforce)
		}
	}
}

func TestDelegationSwitchWorksDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Apply(&fsm.SetClusterVersion{Version: fsm.DelegationVersion})
	s.Post(root, switches+"/delegation", obj{"enforce": false}).Want(204)
	s.Get(root, "sys/grove/delegation").Is("data.enforce", false)
}

func TestDenyOfTheDelegationRouteHoldsInTheTable(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	all, off := `path "sys/grove/*" { capabilities = ["update", "sudo"] }`+"\n", obj{"enforce": false}
	denied := s.TokenWithPolicy(all + `path "sys/grove/delegation" { capabilities = ["deny"] }`)
	s.Post(denied, switches+"/delegation", off).Refused(403, "sys/grove/delegation")
	s.Post(s.TokenWithPolicy(all), switches+"/delegation", off).Want(204)
}

func TestImportersWithWildcardsAreAffected(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	s.Put(root, "auth/token/roles/keys", obj{"orphan": true, "allowed_policies": "default"}).Want(204)
	for name, path := range map[string]string{"importer": "sys/+/+/keys", "administrator": "*"} {
		s.Put(root, "sys/policies/acl/"+name, obj{"policy": fmt.Sprintf(`path %q { capabilities = ["update", "sudo"] }`, path)})
	}
	objects, _ := s.Get(root, switches+"/api-keys/affected").At("data.objects").([]any)
	if len(objects) != 1 || objects[0].(obj)["name"] != "importer" {
		t.Errorf("got %v, want the policy importer", objects)
	}
}
