package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestTokensOfAnyFormAreLeftOutOfRecordedPaths(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.Enable("f", s.File)
	for _, id := range []string{"tulip", "sk_4eC39HqLyjWD", "LikeAnAccessor0123456789"} {
		accessor := s.Post(rootID, "auth/token/create", obj{"id": id, "policies": []string{"default"}}).Want(200).Text("auth.accessor")
		for _, path := range []string{
			"sys/grove/tokens/%s", "sys/grove/tokens/%s/usage", "sys/grove/tokens/%s/lineage", "sys/grove/tokens/%s/unknown",
			"sys/grove/own/tokens/%s", "auth/token/lookup/%s",
		} {
			for sent, recorded := range map[string]string{id: "(token)", accessor: accessor} {
				for _, caller := range []string{rootID, "unknown"} {
					s.Get(caller, fmt.Sprintf(path, sent))
					request, response := s.Last()
					if want := fmt.Sprintf(path, recorded); request["request.path"] != want || strings.Contains(fmt.Sprint(request, response), id) {
						t.Errorf("got the records %v and %v, want the path %s and no %s", request, response, want, id)
					}
				}
			}
		}
	}
}

func TestGeneratedTokensAreLeftOutOfAllPaths(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.Enable("f", s.File)
	id := s.Post(rootID, "auth/token/create", obj{"policies": []string{"default"}}).Want(200).Text("auth.client_token")
	for path, want := range map[string]string{
		"auth/token/lookup-self/" + id: "auth/token/lookup-self/(token)", "secret/" + id + "/a.txt": "secret/(token)/a.txt",
	} {
		s.Get(rootID, path)
		if request, _ := s.Last(); request["request.path"] != want {
			t.Errorf("got the path %v, want %s", request["request.path"], want)
		}
	}
}
