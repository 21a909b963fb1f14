package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/httpapi/metric"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/freeport"
)

// The condition of this rule is the one that public collections of alerts have for Vault.
const sealedRule = `groups: [{name: vault, rules: [{alert: VaultSealed, expr: "vault_core_unsealed == 0"}]}]`

const prometheusConfig = `global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [rules.yaml]
scrape_configs:
  - job_name: grove
    metrics_path: /v1/sys/metrics
    params: {format: [prometheus]}
    authorization: {credentials: %q}
    static_configs: [{targets: [%q, %q]}]
`

// hasAnswer reports whether Prometheus returns a series for a query.
func hasAnswer(address, query string) bool {
	response, err := http.PostForm("http://"+address+"/api/v1/query", url.Values{"query": {query}})
	if err != nil {
		return false
	}
	defer response.Body.Close()
	var answer struct{ Data struct{ Result []any } }
	return json.NewDecoder(response.Body).Decode(&answer) == nil && len(answer.Data.Result) > 0
}

func dashboardQueries(t *testing.T) (queries []string) {
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal([]byte(cmdtest.ReadFile(t, "../../scripts/helm/grove/files/dashboard.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, strings.NewReplacer("$job", "grove", "$__rate_interval", "1m").Replace(target.Expr))
		}
	}
	if len(queries) < 20 {
		t.Fatalf("got %d queries of the dashboard, want at least 20", len(queries))
	}
	return queries
}

func TestPrometheusAnswersTheDashboardAndVaultsAlert(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, "prometheus")
	c, sealed := start(t, 2), newCluster(t, 1, `seal "shamir" {}`)
	sealed.Restart(sealed.Nodes...)
	shell := c.NewPage()
	shell.RunScript(`grove audit enable file file_path=discard; grove operator raft snapshot save backup.snap
grove write sys/quotas/rate-limit/api rate=1000; grove write sys/quotas/lease-count/all max_leases=1000
grove operator init -address=` + sealed.Nodes[0].URL + "\n")
	port, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	address, leader := fmt.Sprintf("127.0.0.1:%d", port), c.AwaitLeader()
	host := func(address string) string { return strings.TrimPrefix(address, "http://") }
	shell.WriteFile("rules.yaml", sealedRule)
	shell.WriteFile("prometheus.yaml", fmt.Sprintf(prometheusConfig, c.Root, host(leader.URL), host(sealed.Nodes[0].URL)))
	shell.StartScript("exec prometheus --config.file=prometheus.yaml --storage.tsdb.path=data --web.listen-address=" + address + "\n")
	await := func(query string) { c.Await("an answer to "+query, func() bool { return hasAnswer(address, query) }) }

	await(fmt.Sprintf(`ALERTS{alertname="VaultSealed", alertstate="firing", instance=%q}`, host(sealed.Nodes[0].URL)))
	await(`vault_core_unsealed{cluster!=""} == 1`)
	if hasAnswer(address, `count(ALERTS) > 1`) {
		t.Error("the alert also fires for the unsealed node")
	}
	for _, v := range metric.VaultNames() {
		await(v.Name)
	}
	await(`vault_core_handle_request{quantile="0.99"} > 0`)
	await(`vault_token_count_by_ttl{creation_ttl="+Inf"} == 1`) // the root token

	// One panel is empty until a node is unhealthy. The others need the node that leads.
	queries := dashboardQueries(t)
	needsFault := func(query string) bool { return strings.Contains(query, "grove_unhealthy_cause") }
	for _, query := range slices.DeleteFunc(slices.Clone(queries), needsFault) {
		await(query)
	}
	c.Nodes[1-slices.Index(c.Nodes, leader)].Kill()
	await(queries[slices.IndexFunc(queries, needsFault)])
}
