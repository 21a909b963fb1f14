package helm

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// officialChart is the chart of OpenBao or Vault, which is no part of this repository.
type officialChart struct {
	name, command string
	variable      string // names the folder of the chart
	image         string // the values that name an image, with a repository and a tag
}

var officialCharts = []officialChart{
	{"openbao", "bao", "GROVE_OPENBAO_CHART", "{registry: docker.io, repository: %q, tag: %q}"},
	{"vault", "vault", "GROVE_VAULT_CHART", "{repository: %q, tag: %q}"},
}

// installation runs the pods of an official chart with the image grove-compat.
type installation struct {
	*kubelet
	command string
	keys    []string
	token   string
}

// forOfficialCharts runs a test for each chart that is at hand. server holds further values of the
// section "server".
func forOfficialCharts(t *testing.T, server string, test func(*installation)) {
	for _, chart := range officialCharts {
		t.Run(chart.name, func(t *testing.T) {
			repository, tag, _ := strings.Cut(os.Getenv("GROVE_COMPAT_IMAGE"), ":")
			if tag == "" || os.Getenv(chart.variable) == "" || os.Getuid() != 0 {
				t.Skipf("no GROVE_COMPAT_IMAGE (as NAME:TAG), no %s, or not root", chart.variable)
			}
			values := fmt.Sprintf("server: {image: "+chart.image+", %s}", repository, tag, server)
			r, _, err := tryRenderChart(os.Getenv(chart.variable), "v1.37.0", chart.name, values, situation{})
			if err != nil {
				t.Fatal(err)
			}
			test(&installation{kubelet: newKubelet(t, r, chart.name), command: chart.command})
		})
	}
}

// run runs the chart's command line in a pod, as kubectl exec does.
func (in *installation) run(p pod, args ...string) string {
	in.Helper()
	return in.docker(append([]string{"exec", p.container, in.command}, args...)...)
}

// boot starts a pod, and waits until it answers.
func (in *installation) boot(ordinal int) pod {
	p := in.start(ordinal)
	in.await(p.name+" answers", func() bool { return in.succeeds(p, in.command, "read", "sys/seal-status") })
	return p
}

func (in *installation) wantNotReady(p pod, state string) {
	if in.passes(p, in.container().ReadinessProbe) {
		in.Errorf("%s is ready although it is %s", p.name, state)
	}
}

func (in *installation) initialize(p pod) {
	in.wantNotReady(p, "not initialized")
	out := in.run(p, "operator", "init")
	for _, m := range regexp.MustCompile(`Unseal Key \d: (\S+)`).FindAllStringSubmatch(out, 3) {
		in.keys = append(in.keys, m[1])
	}
	in.token = regexp.MustCompile(`Initial Root Token: (\S+)`).FindStringSubmatch(out)[1]
}

func (in *installation) unseal(p pod) {
	for _, key := range in.keys {
		in.run(p, "operator", "unseal", key)
	}
}

func (in *installation) storeSecret(p pod) {
	in.awaitReady(p)
	in.run(p, "login", in.token)
	in.run(p, "secrets", "enable", "-path=secret", "kv-v2")
	in.run(p, "kv", "put", "secret/shop", "greeting=hello")
}

func (in *installation) wantSecret(p pod) {
	in.awaitReady(p)
	in.run(p, "login", in.token)
	if got := in.run(p, "kv", "get", "-field=greeting", "secret/shop"); got != "hello" {
		in.Errorf("%s has the secret %q, want hello", p.name, got)
	}
}

func TestOfficialChartStandalone(t *testing.T) {
	forOfficialCharts(t, "", func(in *installation) {
		p := in.boot(0)
		in.initialize(p)
		in.unseal(p)
		in.storeSecret(p)
		in.stop(p)
		p = in.boot(0)
		in.wantNotReady(p, "sealed")
		in.unseal(p)
		in.wantSecret(p)
	})
}

func TestOfficialChartWithRaft(t *testing.T) {
	forOfficialCharts(t, "ha: {enabled: true, raft: {enabled: true}}", func(in *installation) {
		pods := []pod{in.boot(0), in.boot(1), in.boot(2)}
		in.initialize(pods[0])
		in.unseal(pods[0])
		for _, p := range pods[1:] {
			in.run(p, "operator", "raft", "join", fmt.Sprintf("http://%s.%s:8200", pods[0].name, in.set.Spec.ServiceName))
			in.unseal(p)
			in.awaitReady(p)
		}
		in.storeSecret(pods[0])
		in.await("three nodes vote", func() bool {
			return strings.Count(in.run(pods[0], "operator", "raft", "list-peers"), "true") == 3
		})
		for _, p := range pods {
			in.stop(p)
		}
		for i := range pods {
			pods[i] = in.boot(i)
			in.unseal(pods[i])
		}
		for _, p := range pods {
			in.wantSecret(p)
		}
	})
}

func TestOfficialChartForDevelopment(t *testing.T) {
	forOfficialCharts(t, "dev: {enabled: true}", func(in *installation) {
		p := in.boot(0)
		in.awaitReady(p)
		in.run(p, "kv", "put", "secret/shop", "greeting=hello") // without a login
	})
}
