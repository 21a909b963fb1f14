package proxy

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestHideTokenBlanksOnlyTheAgentsTokenAndAccessor(t *testing.T) {
	padding := strings.Repeat(" ", maxBuffered)
	for body, want := range map[string]string{
		`{"data":{"accessor":"a","id":"own","ttl":5}}`:     `{"data":{"accessor":"","id":"","ttl":5}}`,
		`{"auth":{"client_token":"own","accessor":"a"}}`:   `{"auth":{"client_token":"","accessor":""}}`,
		`{"data":{"accessor":"b","id":"child"}}`:           `{"data":{"accessor":"b","id":"child"}}`,
		`{"auth":{"client_token":"child","accessor":"b"}}`: `{"auth":{"client_token":"child","accessor":"b"}}`,
		`no JSON`: `no JSON`,

		`{"data":{"id":"own"}}` + padding: `{"data":{"id":""}}` + padding,
	} {
		response := &http.Response{Body: io.NopCloser(strings.NewReader(body))}
		hideToken(response, "own")
		if got, _ := io.ReadAll(response.Body); string(got) != want {
			t.Errorf("got %.80s, want %.80s", got, want)
		}
	}
}
