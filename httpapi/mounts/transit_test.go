package mounts_test

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func serverWithTransit(t *testing.T) *apitest.Server {
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/transit", obj{"type": "transit"}).Want(204)
	s.Post(rootID, "transit/keys/k", obj{"derived": true}).Want(200)
	s.Post(rootID, "transit/keys/k/rotate", nil).Want(200)
	return s
}

func TestTransitNeedsALogEntryOnlyToCreateAKey(t *testing.T) {
	t.Parallel()
	s := serverWithTransit(t)
	user := s.TokenWithPolicy(`path "transit/*" { capabilities = ["update"] }`)
	body, index := obj{"plaintext": "", "context": "YQ=="}, s.Store.Index
	body["ciphertext"] = s.Post(user, "transit/encrypt/k", body).Want(200).Text("data.ciphertext")
	s.Post(user, "transit/decrypt/k", body).Want(200)
	s.Post(user, "transit/rewrap/k", body).Want(200)
	s.Post(user, "transit/encrypt/new", body).Want(403)
	if got := s.Store.Index - index; got != 0 {
		t.Errorf("got %d log entries, want 0", got)
	}
	creator := s.TokenWithPolicy(`path "transit/encrypt/*" { capabilities = ["create"] }`)
	s.Post(creator, "transit/encrypt/new", body).Want(200)
	metrics := s.Get(rootID, "sys/metrics?format=prometheus").Want(200).Raw
	if !strings.Contains(metrics, "\ngrove_transit_keys 2\n") || !strings.Contains(metrics, "\ngrove_transit_key_versions 3\n") {
		t.Errorf("got the metrics\n%s\nwant 2 keys with 3 versions", metrics)
	}
}

func TestPoliciesJudgeEachItemOfABatch(t *testing.T) {
	t.Parallel()
	s := serverWithTransit(t)
	const (
		onlyA     = `allowed_parameters = {context = ["YQ=="], "*" = []}`
		notB      = `denied_parameters = {context = ["Yg=="]}`
		bound     = `required_parameters = ["associated_data"]`
		versioned = `required_parameters = ["key_version"] allowed_parameters = {key_version = [1], "*" = []}`
	)
	for _, tc := range []struct {
		rule         string
		beside, item obj
		want         int
	}{
		{onlyA, nil, nil, 200},
		{onlyA, obj{"context": "YQ=="}, obj{"context": "Yg=="}, 403},
		{notB, nil, nil, 200},
		{notB, nil, obj{"context": "Yg=="}, 403},
		{notB, nil, obj{"context": "Yg==\n"}, 403},
		{notB, nil, obj{"context": "Yh=="}, 403},
		{`denied_parameters = {key_version = []}`, nil, obj{"key_version": 1}, 403},
		{`denied_parameters = {key_version = [1]}`, nil, obj{"key_version": "0x1"}, 403},
		{`allowed_parameters = {plaintext = [], context = []}`, nil, nil, 403},
		{`allowed_parameters = {plaintext = [], context = [], batch_input = []}`, nil, obj{"reference": "a"}, 200},
		{`allowed_parameters = {plaintext = [], context = [], batch_input = []}`, nil, obj{"key_version": 1}, 403},
		{bound, nil, obj{"associated_data": "YQ=="}, 200},
		{bound, obj{"associated_data": "YQ=="}, nil, 403},
		{bound, nil, obj{"associated_data": ""}, 403},
		{versioned, nil, nil, 403},
		{versioned, obj{"key_version": 1}, obj{"key_version": 2}, 403},
		{versioned, obj{"key_version": 1}, obj{"key_version": ""}, 200},
	} {
		id := s.TokenWithPolicy(`path "transit/encrypt/k" { capabilities = ["update"] ` + tc.rule + ` }`)
		item := apitest.Merged(obj{"plaintext": "", "context": "YQ=="}, tc.item)
		a := s.Post(id, "transit/encrypt/k", apitest.Merged(obj{"batch_input": []obj{item}}, tc.beside))
		if a.Status != tc.want {
			t.Errorf("%s with %v beside %v: got %d, want %d", tc.rule, tc.item, tc.beside, a.Status, tc.want)
		}
		if tc.rule == versioned && a.Status == 200 && !strings.Contains(a.Raw, "vault:v1:") {
			t.Errorf("got %s, want the version that the request names", a.Raw)
		}
	}
}

func TestPoliciesJudgeTheNameInABackup(t *testing.T) {
	t.Parallel()
	s := serverWithTransit(t)
	backups := map[string]string{}
	for _, name := range []string{"mine", "other"} {
		path := "transit/keys/" + name
		s.Post(rootID, path, obj{"exportable": true, "allow_plaintext_backup": true}).Want(200)
		backups[name] = s.Get(rootID, "transit/backup/"+name).Want(200).Text("data.backup")
	}
	for _, rule := range []string{
		`allowed_parameters = {backup = [], force = [], name = ["mine", "copy"]}`, `denied_parameters = {name = ["other"]}`,
	} {
		id := s.TokenWithPolicy(`path "transit/restore" { capabilities = ["update"] ` + rule + ` }`)
		s.Post(id, "transit/restore", obj{"backup": backups["other"], "force": true}).Want(403)
		for _, body := range []obj{{"backup": backups["mine"]}, {"backup": backups["other"], "name": "copy"}} {
			if a := s.Post(id, "transit/restore", apitest.Merged(body, obj{"force": true})); a.Status >= 300 {
				t.Errorf("%s: got %d %s, want a restore", rule, a.Status, a.Raw)
			}
		}
	}
}

func TestOnlyTheDataOfTransitMayBeLong(t *testing.T) {
	t.Parallel()
	s := serverWithTransit(t)
	long := strings.Repeat("A", 1<<20+4)
	c := s.Post(rootID, "transit/encrypt/plain", obj{"plaintext": long}).Want(200).Text("data.ciphertext")
	if a := s.Post(rootID, "transit/decrypt/plain", obj{"batch_input": []obj{{"ciphertext": c}}}); !strings.Contains(a.Raw, long) {
		t.Errorf("got %d %.200s, want the plaintext", a.Status, a.Raw)
	}
	s.Post(rootID, "transit/encrypt/plain", obj{"plaintext": "", "type": long}).Want(400)
	s.Post(rootID, "transit/keys/plain", obj{"context": long}).Want(400)
}
