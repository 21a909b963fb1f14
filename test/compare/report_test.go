package main

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// mockServer answers with the data that answer returns, and with 400 if that is nil.
func mockServer(t *testing.T, answer func(path string, body object) object) server {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body object
		_ = json.NewDecoder(r.Body).Decode(&body) // a read has no body
		data := answer(r.URL.Path, body)
		if data == nil {
			w.WriteHeader(http.StatusBadRequest)
		}
		_, _ = io.WriteString(w, encode(object{"data": data}))
	}))
	t.Cleanup(s.Close)
	return server{address: s.URL}
}

func acceptAll(string, object) object { return object{} }
func refuseAll(string, object) object { return nil }

func TestDifferencesAreGroupedAndShrunk(t *testing.T) {
	strict := mockServer(t, func(_ string, body object) object {
		if body["ttl"] != nil {
			return nil
		}
		return object{}
	})
	r := newSession(strict, mockServer(t, acceptAll)).playAll([]testCase{
		must(parseCase(`pki/issue-options {"request.ttl":1,"request.format":"der","role.ou":"a"}`)),
		must(parseCase(`pki/issue-options {"request.ttl":2}`)),
		must(parseCase(`pki/issue-options {}`)),
	})
	var text strings.Builder
	r.write(&text)
	want := "UNKNOWN, 2 cases: pki: 400 instead of 200\n  -case 'pki/issue-options {\"request.ttl\":1}'"
	if !strings.Contains(text.String(), want) || r.failure() == nil {
		t.Errorf("got the failure %v and\n%s\nwant a failure and\n%s", r.failure(), &text, want)
	}
	if got, want := r.verdicts["pki/issue-options"], (tally{bothAccept: 1, groveRefuses: 2}); got != want {
		t.Errorf("got the verdicts %v, want %v", got, want)
	}
}

func TestAgreementByRefusalFails(t *testing.T) {
	cases := generate(pkiScenarios[:1], 1, casesPerAcceptance)
	accepting, refusing := mockServer(t, acceptAll), mockServer(t, refuseAll)
	if err := newSession(accepting, accepting).playAll(cases).failure(); err != nil {
		t.Errorf("servers that accept everything: got %v, want no failure", err)
	}
	if newSession(refusing, refusing).playAll(cases).failure() == nil {
		t.Error("servers that refuse everything: got no failure")
	}
}

func TestGroveMustDecryptWhatItRefusesToEncrypt(t *testing.T) {
	peer := mockServer(t, func(string, object) object { return object{"ciphertext": "vault:v1:a", "plaintext": "YQ=="} })
	grove := mockServer(t, func(path string, _ object) object {
		if strings.Contains(path, "/encrypt/") {
			return nil
		}
		return object{"plaintext": "Yg=="}
	})
	kinds := newSession(grove, peer).play(must(parseCase("transit/encrypt {}"))).kinds()
	if _, ok := kinds[kind{name: "transit decrypt of the peer's: plaintext"}]; !ok {
		t.Errorf("got %v, want a difference in the plaintext", kinds)
	}
}

func TestFailedSetUpRemovesMounts(t *testing.T) {
	removed := make(chan string, 1)
	grove := mockServer(t, func(path string, body object) object {
		if body == nil {
			removed <- path
		}
		return object{}
	})
	s := newSession(grove, mockServer(t, refuseAll))
	s.mount("pki", "pki")
	if err := s.close(); err == nil || len(removed) != 1 {
		t.Errorf("got %v and %d removed mounts, want an error and 1", err, len(removed))
	}
}

func TestWrongFlagsExitWith2(t *testing.T) {
	address := mockServer(t, refuseAll).address
	for _, flag := range []string{"-peer=", "-only=kv", "-n=0", "-case=kv {}", "-case=pki/root [", "-unknown"} {
		if got := run([]string{"-grove", address, "-peer", address, flag}, io.Discard, io.Discard); got != 2 {
			t.Errorf("%s: got the exit code %d, want 2", flag, got)
		}
	}
}
