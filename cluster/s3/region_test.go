package s3

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/s3test"
)

// TestRequestsReachTheirRegion connects every host to the store on loopback. A real store also checks
// the signatures.
func TestRequestsReachTheirRegion(t *testing.T) {
	store := s3test.Start(t)
	for _, c := range []struct{ region, endpoint, want string }{
		{region: "us-east-1", want: "s3.us-east-1.amazonaws.com"},
		{region: "eu-central-1", want: "s3.eu-central-1.amazonaws.com"},
		{region: "eu-future-9", want: "s3.eu-future-9.amazonaws.com"},
		{region: "cn-future-9", want: "s3.cn-future-9.amazonaws.com.cn"},
		{region: "eusc-de-east-1", want: "s3.eusc-de-east-1.amazonaws.eu"},
		{endpoint: "s3.eu-future-9.amazonaws.com", want: "s3.eu-future-9.amazonaws.com"},
		{region: "eu-future-9", endpoint: "store.test", want: "store.test"},
	} {
		b, err := Open(Config{SecretKey: s3test.SecretKey, Target: fsm.S3Target{
			Bucket: store.Bucket, Region: c.region, Endpoint: c.endpoint,
			PathStyle: true, DisableTLS: true, AccessKeyID: s3test.AccessKeyID,
		}})
		if err != nil {
			t.Fatal(err)
		}
		b.transport.Proxy = nil
		b.transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			if address != c.want+":80" {
				t.Errorf("%+v: got a connection to %s", c, address)
			}
			return new(net.Dialer).DialContext(ctx, network, strings.TrimPrefix(store.URL, "http://"))
		}
		if err := b.Upload(t.Context(), "a b", io.NewSectionReader(strings.NewReader("content"), 0, 7)); err != nil {
			t.Errorf("%+v: %v", c, err)
		}
		b.Close()
	}
}
