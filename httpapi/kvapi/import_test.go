package kvapi_test

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

const importPath = "sys/grove/migration/secret"

func TestImportKeepsNumbersAndTimes(t *testing.T) {
	s := newServer(t)
	const written, deleted = "2020-01-02T03:04:05.000000006Z", "2021-01-01T00:00:00Z"
	s.Post(root, "secret/config", obj{"delete_version_after": "1h", "max_versions": 1, "cas_required": true}).Want(204)
	secret := obj{"path": "secret/a", "oldest_version": 7, "created_time": written, "custom_metadata": obj{"k": "v"}}
	put := func(more obj) *apitest.Response { return s.Post(root, importPath, apitest.Merged(obj{}, secret, more)) }
	put(obj{"version": 8, "data": obj{"n": 8}}).Refused(400, "gap")
	put(obj{"version": 7, "data": obj{"n": 7}, "version_created_time": written}).Want(204)
	put(obj{"version": 8, "data": nil}).Refused(400, "check-and-set")
	put(obj{"version": 8, "data": nil, "current_version": 7}).Want(204)
	s.Get(root, "secret/data/a?version=7").Want(200).Is("data.data.n", 7).Is("data.metadata.created_time", written).Is("data.metadata.deletion_time", "")
	s.Get(root, "secret/data/a").Want(200).Is("data.data", nil).Is("data.metadata.custom_metadata.k", "v")
	s.Get(root, "secret/subkeys/a").Want(200)

	put(obj{"version": 7, "current_version": 8, "deletion_time": deleted}).Want(204)
	s.Get(root, "secret/data/a?version=7").Want(404)
	s.Post(root, "secret/undelete/a", obj{"versions": arr{7}}).Want(204)
	s.Get(root, "secret/data/a?version=7").Want(200).Is("data.data.n", 7)
	s.patch(root, "secret/data/a", obj{"data": obj{"n": 9}, "options": obj{"cas": 8}}).Want(200).Is("data.version", 9)

	for want, change := range map[string]obj{
		"KV version 2": {"path": "plain/a"}, "empty segment": {"path": "secret/a//b"}, "negative": {"version": -1},
		"needs the number": {"data": obj{}}, "RFC 3339": {"updated_time": "9999-01-01T00:00:00Z"},
	} {
		put(change).Refused(400, want)
	}
}
