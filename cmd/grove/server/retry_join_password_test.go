package server

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func TestPasswordOfAJoinAddressIsSentButNotShown(t *testing.T) {
	t.Parallel()
	proxy := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "amy" || password != "secret" {
			t.Errorf("got %q and %q, want amy and secret", user, password)
		}
	}))
	defer proxy.Close()
	storage := storageBlock{Joins: []joinBlock{{APIAddr: strings.Replace(proxy.URL, "//", "//amy:secret@", 1)}}}
	join, err := storage.join(new(discovery))
	if err != nil || !slices.Equal(join.Addresses, []string{proxy.URL}) {
		t.Fatalf("got %v, %v, want %s", join.Addresses, err, proxy.URL)
	}
	response, err := join.HTTP.Get(proxy.URL)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
}
