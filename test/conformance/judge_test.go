package main

import (
	"io"
	"testing"
)

func TestOnlyTheListedCasesMayFail(t *testing.T) {
	listed := parseList("# a reason\nroot/a\n\nquota/*\n")
	for _, c := range []struct {
		result result
		ok     bool
	}{
		{result{ID: "kv/a", Pass: true}, true}, {result{ID: "kv/a"}, false},
		{result{ID: "root/a"}, true}, {result{ID: "root/a", Pass: true}, false},
		{result{ID: "quota/a"}, true}, {result{ID: "root/ab"}, false},
	} {
		if err := judge(io.Discard, []result{c.result}, listed); (err == nil) != c.ok {
			t.Errorf("%+v: got the error %v, want success %v", c.result, err, c.ok)
		}
	}
}

func TestIncompleteOutputIsAnError(t *testing.T) {
	for output, ok := range map[string]bool{
		`{"id":"a","pass":true} {"passed":1,"failed":0}`: true,
		`{"id":"a","pass":true} {"passed":2,"failed":0}`: false,
		`{"id":"a","pass":true}`:                         false,
		`{"passed":0,"failed":0}`:                        false,
	} {
		if _, err := decodeResults([]byte(output)); (err == nil) != ok {
			t.Errorf("%s: got the error %v, want success %v", output, err, ok)
		}
	}
}
