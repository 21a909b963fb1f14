package server

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/internal/diagnosis"
)

func TestDiagnosisNamesListenersWhereAProxyLogsIn(t *testing.T) {
	t.Parallel()
	trusted := httpapi.Proxies{Addresses: []string{"192.0.2.1"}}
	withHeader := httpapi.Proxies{Addresses: trusted.Addresses, CertificateHeader: "X-Client-Cert"}
	c := &nodeConfig{listeners: []listenerConfig{
		{address: "exposed", tls: new(listenerTLS), proxies: trusted},
		{address: "header", tls: new(listenerTLS), proxies: withHeader},
		{address: "names required", tls: new(listenerTLS), proxies: httpapi.Proxies{Addresses: trusted.Addresses, RejectNotPresent: true}},
		{address: "no certificates", tls: &listenerTLS{options: tlsBlock{NoClient: true}}, proxies: trusted},
		{address: "no proxies", tls: new(listenerTLS)},
		{address: "plain", proxies: trusted},
	}}
	details := &diagnosis.Details{ProxyLoginListeners: c.proxyLoginListeners()}
	found := diagnosis.CheckConfiguration(diagnosis.Node{Details: details})
	if len(found) != 1 || !strings.Contains(found[0].Problem, "exposed") {
		t.Errorf("got %+v, want one finding for the listener exposed", found)
	}
}
