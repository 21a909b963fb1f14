package searchapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// NoticeSchema defines the fields of an expiry notice.
var NoticeSchema = &engine.Schema{
	Noun:     "notice",
	Help:     "A notice announces that tokens or certificates will soon expire, to a webhook and in the audit trail.",
	Deletion: "The expiry of these tokens or certificates is no longer announced. They do not change.",
	Groups: []engine.Group{
		{Title: "Tokens", Fields: []engine.Field{
			{
				Name: "filter", Kind: engine.Text,
				Help: `Selects the tokens, such as "prod" in policies. Without a filter, all are announced.`,
			},
			{
				Name: "before", Kind: engine.Text, Format: engine.Duration,
				Help: "How long before its end a token or a certificate is announced. Other subjects need none.",
			},
		}},
		{Title: "Certificates", Fields: []engine.Field{
			{
				Name: "subject", Kind: engine.Text, Default: tokenSubject,
				Choices: []string{
					tokenSubject, fsm.NoticeOfCertificates, fsm.NoticeOfIssuers, fsm.NoticeOfCustomers, fsm.NoticeOfBudgets,
					fsm.NoticeOfRequests,
				},
				Help: "What the notice announces. Only a notice of tokens may have a filter.",
			},
			{Name: "mount", Kind: engine.Text, Help: "Selects the certificates or issuers of this secrets engine."},
			{Name: "role", Kind: engine.Text, Help: "Selects the certificates of this role."},
			{
				Name: "certificate_name", Kind: engine.Text,
				Help: "Selects the certificates or issuers that have this text in one of their names.",
			},
		}},
		{Title: "Receiver", Fields: []engine.Field{
			{
				Name: "url", Kind: engine.Text,
				Help: "The address to which Grove posts the messages. Without it, there are only audit records.",
			},
			{
				Name: "allowed_urls", Kind: engine.Strings,
				Help: "The prefixes that the URL may have. Only a public https address needs none.",
			},
			{
				Name: "secret", Kind: engine.Text, Secret: true,
				Help: "Signs each message; at least 16 bytes. By default, Grove generates one and shows it once.",
			},
		}},
		{Title: "Connection", Advanced: true, Fields: []engine.Field{
			{
				Name: "allowed_hosts", Kind: engine.Strings,
				Help: "The hosts that the URL may name with https, each with its port unless that is 443.",
			},
			{
				Name: "timeout", Kind: engine.Seconds,
				Help: "The time to wait for the receiver: 10s by default, and at most 20s.",
			},
			{
				Name: "ca_pem", Kind: engine.Text, Format: engine.Multiline,
				Help: "The authority of the receiver. By default, those of the system are trusted.",
			},
		}},
	},
}
