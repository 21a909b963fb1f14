package quotaui

import (
	"cmp"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/httpapi/ui/page"
)

var rateLimits = &quotaType{
	Segment: "rate-limit", Title: "Rate limits", Noun: "rate limit",
	Purpose: "A rate limit refuses the requests of a client that sends too many, and keeps serving the others.",
	Columns: []column{{"Limit", describeRate}, {"Counts", describeGrouping}},
	layout: layout{
		Fields: []engine.Field{
			{Name: "path", Kind: engine.Text,
				Help: "A mount, a path below one, or app/shop/* for a gateway. Leave it empty to limit all " +
					"requests, also those of these pages."},
			{Name: "role", Kind: engine.Text,
				Help: "Limits only the logins with this role, if the path is a login method."},
			{Name: "rate", Kind: engine.Text, Required: true,
				Help: "How many requests each group may make in an interval."},
			{Name: "interval", Kind: engine.Seconds,
				Help: "For example 1m or 24h. A plain number counts seconds, and the default is one."},
			{Name: "group_by", Kind: engine.Text, Default: "ip", Choices: groupingNames(),
				Help: "A child token counts for the token that it comes from."},
			{Name: "meta_key", Kind: engine.Text,
				Help: "Only for counting by metadata, for example customer."},
			{Name: "secondary_rate", Kind: engine.Text,
				Help: "For requests without an entity, a token or the key. The default is the same limit."},
			{Name: "block_interval", Kind: engine.Seconds,
				Help: "How long a group is refused after it has exceeded the limit."},
		},
		Titles: map[string]string{
			"rate":           "Requests",
			"group_by":       "Counts",
			"meta_key":       "Metadata key",
			"secondary_rate": "Requests of others",
			"block_interval": "Block",
		},
	},
}

var groupings = map[string]string{
	"ip":               "Each address",
	"none":             "All requests together",
	"entity_then_ip":   "Each entity, others by address",
	"entity_then_none": "Each entity, others together",
	"token_then_ip":    "Each token, others by address",
	"token_then_none":  "Each token, others together",
	"tree_then_ip":     "Each tree, others by address",
	"tree_then_none":   "Each tree, others together",
	"meta_then_ip":     "Each metadata value, others by address",
	"meta_then_none":   "Each metadata value, others together",
}

func groupingNames() (names []string) {
	for _, g := range quota.Groupings() {
		names = append(names, string(g))
	}
	return names
}

func describeRate(q fields) string {
	interval, _ := time.ParseDuration(q.text("interval") + "s") // the API sends whole seconds
	return q.text("rate") + " in " + page.Duration(interval)
}

func describeGrouping(q fields) string {
	text := cmp.Or(groupings[q.text("group_by")], q.text("group_by"))
	if key := q.text("meta_key"); key != "" {
		text += " (" + key + ")"
	}
	return text
}

var configPath = page.Path(quotasPath, "config")

var configLayout = layout{
	Fields: []engine.Field{
		{Name: "rate_limit_exempt_paths", Kind: engine.Strings,
			Help: "One prefix in each line. Revocations and changes of quotas are always exempt."},
		{Name: "enable_rate_limit_response_headers", Kind: engine.Boolean},
		{Name: "enable_rate_limit_audit_logging", Kind: engine.Boolean},
	},
	Titles: map[string]string{
		"rate_limit_exempt_paths":            "Exempt paths",
		"enable_rate_limit_response_headers": "Describe the limit in the headers of responses",
		"enable_rate_limit_audit_logging":    "Write audit records for refused requests",
	},
}

func editConfig(c *page.Context) error {
	e, err := configLayout.openEditor(c, configPath, "Settings of rate limits")
	if err != nil {
		return err
	}
	return e.serve(c, configPath, "Saved the settings of rate limits.")
}
