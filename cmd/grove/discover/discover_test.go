package discover

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func find(t *testing.T, services Services, text string) ([]string, error) {
	s, err := Parse(text)
	if err != nil {
		return nil, err
	}
	return s.Find(t.Context(), services)
}

func wantHosts(t *testing.T, services Services, text string, want ...string) {
	t.Helper()
	if got, err := find(t, services, text); err != nil || !slices.Equal(got, want) {
		t.Errorf("%s: got %q, %v, want %q", text, got, err, want)
	}
}

func wantFailure(t *testing.T, services Services, text, want string) {
	t.Helper()
	if _, err := find(t, services, text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("%s: got %v, want an error with %q and no secret", text, err, want)
	}
}

func TestBadValues(t *testing.T) {
	for text, want := range map[string]string{
		"":                                "choose from aws, dns, k8s, srv",
		"provider=gce":                    `provider "gce" is not supported`,
		"provider=dns":                    "needs the argument name",
		"provider=dns name=a name=b":      "given twice",
		"provider=k8s kubeconfig=/a":      "it takes namespace,",
		"provider=k8s host_network=maybe": "true or false",
		`provider=aws secret_access_key="hunter2`: "closing quote",
		"provider=aws hunter2 region=a":           "argument 2 is not of the form",
		"provider=k8s":                            "does not run in a pod",
	} {
		wantFailure(t, Services{}, text, want)
	}
}

func FuzzParseArguments(f *testing.F) {
	f.Add("provider=k8s\r\n label_selector = \"a=b, c in (\\\"d\\\")\" empty= x=a=b")
	f.Fuzz(func(t *testing.T, text string) {
		args, err := parseArguments(text)
		if err != nil {
			return
		}
		var quoted string
		for key, value := range args {
			quoted += key + "=" + strconv.Quote(value) + " "
		}
		if again, err := parseArguments(quoted); err != nil || !maps.Equal(args, again) {
			t.Errorf("%q gives %q, but %q gives %q, %v", text, args, quoted, again, err)
		}
	})
}

func TestPodsByLabel(t *testing.T) {
	services := Services{Kubernetes: cmdtest.StartKubernetes(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/v1/namespaces/tokens/pods" || r.FormValue("labelSelector") != "app=grove, component=server" {
			http.Error(w, `{"kind":"Status","message":"pods is forbidden"}`, http.StatusForbidden)
			return
		}
		fmt.Fprint(w, `{"items":[{"status":{"phase":"Running","podIP":"10.1.0.2","hostIP":"10.0.0.1"}},{"status":{"phase":"Pending"}},
			{"status":{"phase":"Running","podIP":"10.1.0.1","hostIP":"10.0.0.1"}},{"status":{"phase":"Failed","podIP":"10.1.0.3"}}]}`)
	})}
	const source = `provider=k8s namespace=tokens label_selector="app=grove, component=server"`
	wantHosts(t, services, source, "10.1.0.1", "10.1.0.2")
	wantHosts(t, services, source+" host_network=true", "10.0.0.1")
	wantFailure(t, services, "provider=k8s", `403 Forbidden: "pods is forbidden"`)
}

// zone has the records of grove.example.
type zone struct{}

func (zone) LookupHost(_ context.Context, host string) ([]string, error) {
	return map[string][]string{"grove.example": {"2001:db8::1", "10.0.0.1"}}[host], nil
}

func (zone) LookupSRV(_ context.Context, service, proto, name string) (string, []*net.SRV, error) {
	return "", map[string][]*net.SRV{"api tcp grove.example": {{Target: "a.grove.example.", Port: 8300}}}[service+" "+proto+" "+name], nil
}

func TestRecords(t *testing.T) {
	wantHosts(t, Services{DNS: zone{}}, "provider=dns name=grove.example", "10.0.0.1", "2001:db8::1")
	wantHosts(t, Services{DNS: zone{}}, "provider=srv service=api domain=grove.example", "a.grove.example:8300")
}
