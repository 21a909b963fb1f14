package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync"

	"github.com/tokengrove/grove/test/grovetest"
)

// profiled runs one round of a load. With -profile, it also saves a CPU profile of every node, in a
// file whose name starts with the name of the round.
func (l *lab) profiled(ctx context.Context, t target, name string, round func() error) error {
	if l.profiles == "" || t.unprofiled {
		return round()
	}
	errs := make([]error, len(t.addresses))
	var saving sync.WaitGroup
	for i, address := range t.addresses {
		saving.Go(func() { errs[i] = l.saveProfile(ctx, &grovetest.Node{URL: address}, cmp.Or(t.root, t.token), name) })
	}
	err := round()
	saving.Wait()
	return errors.Join(append(errs, err)...)
}

func (l *lab) saveProfile(ctx context.Context, n *grovetest.Node, token, name string) error {
	r, err := n.Call(ctx, http.MethodGet, fmt.Sprintf("sys/pprof/profile?seconds=%.0f", max(1, l.duration.Seconds())),
		token, nil)
	if r.Status != http.StatusOK {
		return fmt.Errorf("profiling %s: status %d: %v", n.URL, r.Status, err)
	}
	f, err := os.CreateTemp(l.profiles, name+".*.pprof")
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(r.Raw))
	return errors.Join(err, f.Close())
}
