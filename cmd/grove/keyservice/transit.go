package keyservice

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"

	"github.com/hashicorp/go-kms-wrapping/wrappers/transit/v2"

	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// prepareTransit checks the options for the transit engine of a Vault or OpenBao server.
func prepareTransit(options map[string]string) (connector, error) {
	u, err := url.Parse(options["address"])
	if err != nil || u.Scheme != "unix" && (u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		return nil, errors.New("address: want https://host:port, http://host:port or unix://path")
	}
	for _, name := range []string{"disable_renewal", "tls_skip_verify"} {
		if _, err := strconv.ParseBool(options[name]); err != nil && options[name] != "" {
			return nil, fmt.Errorf("%s = %q: want true or false", name, options[name])
		}
	}
	if file := options["tls_ca_cert"]; file != "" {
		if _, err := textfile.ReadCertPool(file); err != nil {
			return nil, fmt.Errorf("tls_ca_cert: %w", err)
		}
	}
	if (options["tls_client_cert"] == "") != (options["tls_client_key"] == "") {
		return nil, errors.New("tls_client_cert and tls_client_key must be set together")
	}
	return func(ctx context.Context) (client, error) {
		return configure(ctx, transit.NewWrapper(), options)
	}, nil
}
