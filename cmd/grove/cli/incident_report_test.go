package cli

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/auditlog/exposure"
	"github.com/tokengrove/grove/httpapi/wire"
)

func TestTextStaysTextInTheCSVOfAReport(t *testing.T) {
	r := incidentReport{Report: &exposure.Report{
		Secrets: []exposure.Secret{{Path: "=1+1"}}, Changes: []exposure.Change{{Path: "a\n\x1b[2J", Detail: "@SUM(A1)"}},
		Changed:    []exposure.Secret{{Path: "=2"}},
		WaysBackIn: []*exposure.WayBackIn{{Path: "=3", Clients: []*exposure.LoginClient{{Path: "a'b"}}}},
	}}
	r.PluginMounts, r.PluginRequests = []wire.UsedPluginMount{{Path: "=4", Certain: true}}, []exposure.KeyUse{{Key: "=5"}}
	var file strings.Builder
	if err := r.writeCSV(&file); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		",'=1+1,", `,a\n\x1b[2J,`, ",'@SUM(A1),", "changed secret,,'=2", "way back in,,'=3", `-path='a'\''b'`,
		"plugin mount,,'=4,,used", "plugin request,,'=5",
	} {
		if !strings.Contains(file.String(), want) {
			t.Errorf("got %q, want %q in it", &file, want)
		}
	}
}
