package reference

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/metric"
)

const metricsIntro = "Every node serves its metrics at [`sys/metrics`](status.md#get-sysmetrics), also while the cluster has no majority. " +
	"Scrape all nodes. The figures about tokens and leases describe the whole cluster and are equal on all nodes, so do not add them up.\n\n" +
	"A node also has the usual metrics of a Go program, whose names start with `go_` and `process_`."

const vaultIntro = "The text format also has these metrics, for [alerts and dashboards made for Vault](../monitoring.md#alerts-and-dashboards-made-for-vault). " +
	"The summaries `vault_core_handle_request` and `vault_core_handle_login_request` time the requests and the logins of a node in milliseconds. " +
	"Their quantiles begin at a scrape that is at least 30 seconds old, and are up to an eighth too high. " +
	"`vault_core_response_status_code` counts the responses by `code` and `type`. The others repeat a metric of Grove or of Go."

func metricsPage(t *testing.T) *page {
	p := newPage("metrics", "Metrics", "Every metric of a node, with its type and its labels.")
	p.paragraph(metricsIntro)
	definitions := metric.Definitions()
	slices.SortFunc(definitions, func(a, b metric.Definition) int { return cmp.Compare(a.Name, b.Name) })
	var rows [][]string
	for _, d := range definitions {
		if d.Name == "" || d.Help == "" || d.Type == "" {
			t.Errorf("httpapi/metric has an ID without a complete definition: %+v", d)
		}
		rows = append(rows, []string{code(d.Name), string(d.Type), codeList(d.Labels), strings.TrimSpace(d.Help + " " + d.Details)})
	}
	p.table([]string{"metric", "type", "labels", "meaning"}, rows)
	p.heading(2, "Under the names of Vault")
	p.paragraph(vaultIntro)
	rows = nil
	for _, v := range metric.VaultNames() {
		nodes := "as its source"
		if v.LeaderOnly {
			nodes = "the leader"
		}
		rows = append(rows, []string{code(v.Name), codeList(v.Sources), nodes, v.Details})
	}
	p.table([]string{"metric", "source", "reported by", "notes"}, rows)
	return p
}
