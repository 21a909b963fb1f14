package quotaui

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/httpapi/ui/page"
)

var rateLimits = &quotaType{
	Segment: "rate-limit", Title: "Rate limits", Noun: "rate limit",
	Purpose: "A rate limit refuses the requests of a client that sends too many, and keeps serving the others.",
	Columns: []column{{"Limit", describeRate}, {"Counts", describeGrouping}},
	Inputs: []input{
		{Name: "path", Label: "Path", Hint: "A mount, a path below one, or app/shop/* for a gateway. Leave it empty to limit all requests, also those of these pages."},
		{Name: "role", Label: "Role", Hint: "Limits only the logins with this role, if the path is a login method."},
		{Name: "rate", Label: "Requests", Hint: "How many requests each group may make in an interval."},
		{Name: "interval", Label: "Interval", Empty: "0", Hint: "For example 1m or 24h. A plain number counts seconds, and the default is one."},
		{Name: "group_by", Label: "Counts", Choices: groupings, Hint: "A child token counts for the token that it comes from."},
		{Name: "meta_key", Label: "Metadata key", Hint: "Only for counting by metadata, for example customer."},
		{Name: "secondary_rate", Label: "Requests of others", Empty: "0", Hint: "For requests without an entity, a token or the key. The default is the same limit."},
		{Name: "block_interval", Label: "Block", Empty: "0", Hint: "How long a group is refused after it has exceeded the limit."},
	},
}

var groupings = []choice{
	{"ip", "Each address"},
	{"none", "All requests together"},
	{"entity_then_ip", "Each entity, others by address"},
	{"entity_then_none", "Each entity, others together"},
	{"token_then_ip", "Each token, others by address"},
	{"token_then_none", "Each token, others together"},
	{"tree_then_ip", "Each tree, others by address"},
	{"tree_then_none", "Each tree, others together"},
	{"meta_then_ip", "Each metadata value, others by address"},
	{"meta_then_none", "Each metadata value, others together"},
}

func describeRate(q fields) string {
	interval, _ := time.ParseDuration(q.text("interval") + "s") // the API sends whole seconds
	return q.text("rate") + " in " + page.Duration(interval)
}

func describeGrouping(q fields) string {
	text := q.text("group_by")
	if i := slices.IndexFunc(groupings, func(c choice) bool { return c.Value == text }); i >= 0 {
		text = groupings[i].Label
	}
	if key := q.text("meta_key"); key != "" {
		text += " (" + key + ")"
	}
	return text
}

const configTitle = "Settings of rate limits"

var configPath = page.Path(quotasPath, "config")

var configEditor = editor{Inputs: []input{
	{Name: "rate_limit_exempt_paths", Label: "Exempt paths", Type: "lines", Hint: "One prefix in each line. Revocations and changes of quotas are always exempt."},
	{Name: "enable_rate_limit_response_headers", Label: "Describe the limit in the headers of responses", Type: "checkbox", Empty: "false"},
	{Name: "enable_rate_limit_audit_logging", Label: "Write audit records for refused requests", Type: "checkbox", Empty: "false"},
}}

func showConfig(c *page.Context) error { return configEditor.load(c, configPath, configTitle) }

func saveConfig(c *page.Context) error {
	return configEditor.save(c, configPath, configTitle, "Saved the settings of rate limits.")
}
