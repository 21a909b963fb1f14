package quotaui

import "github.com/tokengrove/grove/httpapi/ui/page"

var leaseCounts = &quotaType{
	Segment: "lease-count", Title: "Lease counts", Noun: "lease count quota",
	Purpose: "A lease count quota refuses new tokens and leases while too many exist.",
	Columns: []column{{"In use", describeCounter}, {"Each entity", describeEntityLimit}},
	Inputs: []input{
		{Name: "path", Label: "Path", Hint: "A mount, or a path below one. Leave it empty to limit all tokens and leases, also those of your own logins."},
		{Name: "role", Label: "Role", Hint: "Limits only the tokens of logins with this role, if the path is a login method."},
		{Name: "max_leases", Label: "Tokens and leases", Empty: "0", Hint: "How many may exist together. Root tokens and batch tokens do not count."},
		{Name: "max_leases_per_entity", Label: "For each entity", Empty: "0", Hint: "How many one entity may have. One of the two limits is enough."},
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
