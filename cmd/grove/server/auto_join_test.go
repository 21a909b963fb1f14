package server

import (
	"context"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/discover"
)

// secondNameServer answers after the first one has used up its two attempts.
type secondNameServer struct{ *net.Resolver }

func (secondNameServer) LookupHost(ctx context.Context, _ string) ([]string, error) {
	select {
	case <-time.After(10 * time.Second):
		return []string{"127.0.0.2"}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestASlowDiscoveryServesALaterCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		options := autoJoinOptions{Text: "provider=dns name=grove.test"}
		if err := options.parse(); err != nil {
			t.Fatal(err)
		}
		d := &discovery{
			services: discover.Services{DNS: secondNameServer{}}, log: hclog.NewNullLogger(),
			blocks: []*autoJoin{{options: options}},
		}
		began := time.Now()
		if got := d.addresses(t.Context()); len(got) != 0 || time.Since(began) != joinTimeout {
			t.Errorf("the first call: got %q after %v, want nothing after %v", got, time.Since(began), joinTimeout)
		}
		<-time.After(time.Second)
		if got, want := d.addresses(t.Context()), []string{"https://127.0.0.2:8200"}; !slices.Equal(got, want) {
			t.Errorf("the second call: got %q, want %q", got, want)
		}
	})
}
