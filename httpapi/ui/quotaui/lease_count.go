package quotaui

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

var leaseCounts = &quotaType{
	Segment: "lease-count", Title: "Lease counts", Noun: "lease count quota",
	Purpose: "A lease count quota refuses new tokens and leases while too many exist.",
	Columns: []column{{"In use", describeCounter}, {"Each entity", describeEntityLimit}},
	layout: layout{
		Fields: []engine.Field{
			{Name: "path", Kind: engine.Text,
				Help: "A mount, or a path below one. Leave it empty to limit all tokens and leases, also " +
					"those of your own logins."},
			{Name: "role", Kind: engine.Text,
				Help: "Limits only the tokens of logins with this role, if the path is a login method."},
			{Name: "max_leases", Kind: engine.Integer,
				Help: "How many may exist together. Root tokens and batch tokens do not count."},
			{Name: "max_leases_per_entity", Kind: engine.Integer,
				Help: "How many one entity may have. One of the two limits is enough."},
		},
		Titles: map[string]string{
			"max_leases":            "Tokens and leases",
			"max_leases_per_entity": "For each entity",
		},
	},
}

func describeCounter(q fields) string {
	switch counter, limit := page.Number(q.text("counter")), page.Number(q.text("max_leases")); {
	case q.text("counting") == "true":
		return "Still counting"
	case limit == "0":
		return counter
	default:
		return counter + " of " + limit
	}
}

func describeEntityLimit(q fields) string {
	if limit := q.text("max_leases_per_entity"); limit != "" {
		return "At most " + page.Number(limit)
	}
	return "No limit"
}
