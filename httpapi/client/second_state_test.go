package client

import (
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestWorkThatMayHaveKilledItsNodeGoesToNoOther(t *testing.T) {
	for _, path := range []string{
		"sys/grove/undo/3f2b8c1e", "sys/grove/check", "sys/storage/raft/archive/recover/mount",
		"sys/storage/raft/archive/restore", "sys/storage/raft/archive/drill",
	} {
		for _, first := range []string{"silent", "truncated", "lost", "proxy"} {
			synctest.Test(t, func(t *testing.T) {
				var attempts atomic.Int32
				c := newClient(t, Config{
					Addresses: []string{"http://" + first, "http://ok"},
					Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
						if r.Method == http.MethodPost {
							attempts.Add(1)
						}
						return respondByHost(r)
					}),
				})
				if _, err := c.Write(t.Context(), path, nil, "key"); !errors.Is(err, ErrOutcomeUnknown) || attempts.Load() != 1 {
					t.Errorf("%s at a %s node: got %v after %d attempts, want an unknown outcome after one",
						path, first, err, attempts.Load())
				}
			})
		}
	}
}
