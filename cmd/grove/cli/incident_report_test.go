package cli

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/auditlog/exposure"
)

func TestTextStaysTextInTheCSVOfAReport(t *testing.T) {
	r := incidentReport{Report: &exposure.Report{
		Secrets: []exposure.Secret{{Path: "=1+1"}}, Changes: []exposure.Change{{Path: "a\n\x1b[2J", Detail: "@SUM(A1)"}},
		Changed:    []exposure.Secret{{Path: "=2"}},
		WaysBackIn: []*exposure.WayBackIn{{Path: "=3", Clients: []*exposure.LoginClient{{Path: "a'b"}}}},
	}}
	var file strings.Builder
	if err := r.writeCSV(&file); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{",'=1+1,", `,a\n\x1b[2J,`, ",'@SUM(A1),", "changed secret,,'=2", "way back in,,'=3", `-path='a'\''b'`} {
		if !strings.Contains(file.String(), want) {
			t.Errorf("got %q, want %q in it", &file, want)
		}
	}
}
