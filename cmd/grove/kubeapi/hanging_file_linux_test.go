package kubeapi

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestAServiceAccountThatHangsIsGivenUp(t *testing.T) {
	t.Parallel()
	c := Client{Address: "127.0.0.1:1", Dir: t.TempDir()}
	file := filepath.Join(c.Dir, "token")
	if err := syscall.Mkfifo(file, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error)
	go func() { result <- c.LabelPod(ctx, "a", "b", nil) }()
	pipe, err := os.OpenFile(file, os.O_WRONLY, 0) // returns when the read has begun
	if cancel(); err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}
