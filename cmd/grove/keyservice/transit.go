package keyservice

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"

	"github.com/hashicorp/go-kms-wrapping/wrappers/transit/v2"
	"github.com/hashicorp/vault/api"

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
	return func(ctx context.Context) (client, error) { return connectTransit(ctx, options) }, nil
}

// checkTLSFiles loads the TLS files as a new client does.
func checkTLSFiles(options map[string]string) error {
	return api.DefaultConfig().ConfigureTLS(&api.TLSConfig{
		CACert: options["tls_ca_cert"], CAPath: options["tls_ca_path"],
		ClientCert: options["tls_client_cert"], ClientKey: options["tls_client_key"],
	})
}

// transitClient is the library's client, with the renewal of its token.
type transitClient struct {
	client
	http  *http.Client
	token *transitToken // nil if the node renews none
}

func connectTransit(ctx context.Context, options map[string]string) (client, error) {
	if err := checkTLSFiles(options); err != nil {
		return nil, unusableBlock{err}
	}
	disabled, _ := strconv.ParseBool(options["disable_renewal"]) // empty means false
	options = maps.Clone(options)
	options["disable_renewal"] = "true"
	wrapper := transit.NewWrapper()
	c, err := configure(ctx, wrapper, options)
	if err != nil {
		return nil, err
	}
	inner, ok := wrapper.GetClient().(*transit.TransitClient)
	if !ok {
		return nil, errors.New("the transit library offers no client for renewals")
	}
	t := &transitClient{client: c, http: inner.GetApiClient().CloneConfig().HttpClient}
	if !disabled && options["token"] != "" {
		t.token = &transitToken{auth: inner.GetApiClient().Auth().Token()}
	}
	return t, nil
}
