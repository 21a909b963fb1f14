package holderui

import (
	"net/http"

	"github.com/tokengrove/grove/httpapi/ui/page"
	"github.com/tokengrove/grove/internal/diagnosis"
)

const diagnosePath = "sys/grove/diagnose"

var needDiagnosis = page.Need(diagnosePath, "read", "sudo")

// readDiagnosis returns nil if the user may not read it. Another failure becomes an incomplete check, so that
// the rest of the page still works.
func readDiagnosis(c *page.Context) *diagnosis.Report {
	report := diagnosis.NewReport()
	if err := c.Read(page.Path(diagnosePath).Sudo(), nil, report); page.Status(err) == http.StatusForbidden {
		return nil
	} else if err != nil {
		report.Add("cluster", err.Error())
	}
	return report
}
