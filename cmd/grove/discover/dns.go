package discover

import (
	"cmp"
	"context"
	"net"
	"strconv"
	"strings"
)

// Resolver is the part of net.Resolver that the providers dns and srv use.
type Resolver interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
}

func findAddressRecords(ctx context.Context, s Services, args arguments) ([]string, error) {
	return s.DNS.LookupHost(ctx, args["name"])
}

func findServiceRecords(ctx context.Context, s Services, args arguments) (hosts []string, err error) {
	_, records, err := s.DNS.LookupSRV(ctx, args["service"], cmp.Or(args["proto"], "tcp"), args["domain"])
	for _, r := range records {
		hosts = append(hosts, net.JoinHostPort(strings.TrimSuffix(r.Target, "."), strconv.Itoa(int(r.Port))))
	}
	return hosts, err
}
