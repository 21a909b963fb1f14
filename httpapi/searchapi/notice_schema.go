package searchapi

import "github.com/tokengrove/grove/engine"

// NoticeSchema defines the fields of an expiry notice.
var NoticeSchema = &engine.Schema{
	Noun:     "notice",
	Help:     "A notice announces that tokens will soon expire, to a webhook and in the audit trail.",
	Deletion: "The expiry of these tokens is no longer announced. The tokens do not change.",
	Groups: []engine.Group{
		{Title: "Tokens", Fields: []engine.Field{
			{Name: "filter", Kind: engine.Text, Help: `Selects the tokens, such as "prod" in policies. Without a filter, all are announced.`},
			{Name: "before", Kind: engine.Text, Format: engine.Duration, Required: true, Help: "How long before its end a token is announced."},
		}},
		{Title: "Receiver", Fields: []engine.Field{
			{Name: "url", Kind: engine.Text, Help: "The address to which Grove posts the messages. Without it, there are only audit records."},
			{Name: "allowed_urls", Kind: engine.Strings, Help: "The prefixes that the URL may have. Only a public https address needs none."},
			{Name: "secret", Kind: engine.Text, Secret: true, Help: "Signs each message; at least 16 bytes. By default, Grove generates one and shows it once."},
		}},
		{Title: "Connection", Advanced: true, Fields: []engine.Field{
			{Name: "allowed_hosts", Kind: engine.Strings, Help: "The hosts that the URL may name with https, each with its port unless that is 443."},
			{Name: "timeout", Kind: engine.Seconds, Help: "The time to wait for the receiver: 10s by default, and at most 20s."},
			{Name: "ca_pem", Kind: engine.Text, Format: engine.Multiline, Help: "The authority of the receiver. By default, those of the system are trusted."},
		}},
	},
}
