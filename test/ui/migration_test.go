package ui

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestMigrationPage(t *testing.T) {
	t.Parallel()
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"data":{"type":"service","accessor":"of-the-old-server"}}`)
	}))
	defer old.Close()
	s := startServer(t)
	u := s.signIn(s.Root)
	u.get("/ui/migration").want(200, "No migration")
	s.api("POST", "sys/grove/migration/adoption", map[string]any{"address": old.URL, "token": "the-old-token", "duration": "1h"})
	u.get("/ui/migration").want(200, "Tokens are being adopted", old.URL, "60 seconds").wantNo("the-old-token")
	s.signIn(s.tokenWithPolicy(`path "sys/metrics" { capabilities = ["read"] }`)).get("/ui/migration").want(403, "sudo")
}
