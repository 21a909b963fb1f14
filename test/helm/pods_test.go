package helm

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// service sends requests to the pods as a client of the chart's service would.
type service struct {
	client *http.Client
	token  string
}

func newService(t *testing.T, r release, token string) *service {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(find[*corev1.Secret](t, r, "grove-tls").Data["ca.crt"])
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "grove." + namespace + ".svc"}}
	return &service{&http.Client{Transport: transport, Timeout: time.Minute}, token}
}

func (s *service) call(p pod, method, path, body string) (string, error) {
	rq, err := http.NewRequest(method, "https://"+p.address+":8200/v1/"+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	rq.Header.Set("X-Vault-Token", s.token)
	r, err := s.client.Do(rq)
	if err != nil {
		return "", err
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err == nil && r.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s at %s: status %d: %s", method, path, p.name, r.StatusCode, text)
	}
	return string(text), err
}

// createTokens creates tokens at the pods in turn until the returned function is called. That
// function returns their IDs.
func (s *service) createTokens(t *testing.T, prefix string, pods ...pod) func() []string {
	stop, done := make(chan struct{}), make(chan []string, 1)
	go func() {
		var ids []string
		defer func() { done <- ids }()
		for pace := time.Tick(50 * time.Millisecond); ; {
			id := fmt.Sprintf("%s-%d", prefix, len(ids))
			if _, err := s.call(pods[len(ids)%len(pods)], "POST", "auth/token/create", `{"ttl":"1h","id":"`+id+`"}`); err != nil {
				t.Error(err)
				return
			}
			ids = append(ids, id)
			select {
			case <-pace:
			case <-stop:
				return
			}
		}
	}()
	return func() []string {
		close(stop)
		return <-done
	}
}

// TestPodsFormAClusterAndSurviveARollingRestart needs the image of scripts/release or scripts/image
// in Docker, and its name in GROVE_IMAGE.
func TestPodsFormAClusterAndSurviveARollingRestart(t *testing.T) {
	repository, tag, _ := strings.Cut(os.Getenv("GROVE_IMAGE"), ":")
	if tag == "" || os.Getuid() != 0 {
		t.Skip("!!! NO GROVE_IMAGE (as NAME:TAG), or not root: the pods of the chart are NOT started")
	}
	r := render(t, fmt.Sprintf("image: {repository: %q, tag: %q}", repository, tag))
	k := newKubelet(t, r, "grove")
	probes := k.container()
	pods := []pod{k.start(0), k.start(1), k.start(2)}
	for _, p := range pods {
		k.await(p.name+" has started", func() bool { return k.passes(p, probes.StartupProbe) })
		if k.passes(p, probes.ReadinessProbe) {
			t.Errorf("%s is ready without a cluster", p.name)
		}
	}
	s := newService(t, r, k.docker("exec", pods[0].container, "/grove", "operator", "init", "-field=root_token"))
	k.await("three nodes vote", func() bool {
		members, _ := s.call(pods[0], "GET", "sys/storage/raft/configuration", "")
		return strings.Count(members, `"voter":true`) == 3
	})
	for _, p := range pods {
		k.awaitReady(p)
		if got := k.docker("exec", p.container, "/grove", "status", "-field=type"); got != "static" {
			t.Errorf("%s has the seal %q, want static", p.name, got)
		}
	}

	var ids []string
	for _, i := range []int{2, 1, 0} { // the order of a stateful set; each pod gets a new address
		func() {
			stop := s.createTokens(t, "during-"+pods[i].name, pods[(i+1)%3], pods[(i+2)%3])
			defer func() { ids = append(ids, stop()...) }()
			k.stop(pods[i])
			pods[i] = k.start(i)
			k.awaitReady(pods[i])
			// A stateful set waits that long too. The others may have the former address in a cache meanwhile.
			<-time.After(time.Duration(k.set.Spec.MinReadySeconds) * time.Second)
		}()
	}
	for _, p := range pods {
		for _, id := range ids {
			if _, err := s.call(p, "POST", "auth/token/lookup", `{"token":"`+id+`"}`); err != nil {
				t.Fatal(err)
			}
		}
	}

	k.stop(pods[1])
	k.stop(pods[2])
	k.await("the node without a majority is not ready", func() bool { return !k.passes(pods[0], probes.ReadinessProbe) })
	if !k.passes(pods[0], probes.LivenessProbe) {
		t.Error("the node without a majority fails its liveness probe")
	}
	k.stop(pods[0])
	for i := range pods { // all addresses change at once
		pods[i] = k.start(i)
	}
	for _, p := range pods {
		k.awaitReady(p)
	}
}
