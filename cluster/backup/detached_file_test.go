package backup

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/tokengrove/grove/internal/detach"
)

func TestAWriteThatHangsEndsWithItsContext(t *testing.T) {
	t.Parallel()
	reader, pipe, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	defer pipe.Close()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		reader.Read(make([]byte, 1))
		cancel()
	}()
	f := &detachedFile{ctx: ctx, place: new(detach.Detacher).At("pipe"), file: pipe}
	if _, err := f.Write(make([]byte, 4<<20)); !errors.Is(err, detach.ErrHanging) {
		t.Errorf("got %v, want %v", err, detach.ErrHanging)
	}
}
