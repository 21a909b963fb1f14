package mounts_test

import (
	"slices"
	"sync"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestConcurrentSetUpsCreateOneKey(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	root, key := obj{"common_name": "Root", "key_type": "ec"}, obj{"key_type": "ed25519"}
	for _, tc := range []struct {
		mount, kind, write, read, field string
		bodies                          []obj
	}{
		{"ssh", "ssh", "config/ca", "config/ca", "public_key", []obj{key, key, key, key}},
		{"hosts", "ssh", "issuers/import", "config/ca", "public_key", []obj{key, key, key, key}},
		{"pki", "pki", "root/generate/internal", "issuer/default", "issuer_id", []obj{root, root, root, root}},
		{"transit", "transit", "keys/k", "keys/k", "type", []obj{{"type": "ed25519"}, {"type": "ecdsa-p256"}, {"type": "hmac"}}},
	} {
		s.Post(rootID, "sys/mounts/"+tc.mount, obj{"type": tc.kind}).Want(204)
		answers := make([]*apitest.Response, len(tc.bodies))
		var running sync.WaitGroup
		for i, body := range tc.bodies {
			running.Go(func() { answers[i] = s.Post(rootID, tc.mount+"/"+tc.write, body) })
		}
		running.Wait()
		answers = slices.DeleteFunc(answers, func(r *apitest.Response) bool { return r.Status == 400 })
		if len(answers) != 1 {
			t.Fatalf("%s/%s: got %d answers that are no refusal, want 1", tc.mount, tc.write, len(answers))
		}
		s.Get(rootID, tc.mount+"/"+tc.read).Is("data."+tc.field, answers[0].Want(200).Text("data."+tc.field))
	}
}
