package audit

import (
	"maps"
	"slices"

	"github.com/tokengrove/grove/engine"
)

var trueOrFalse = []string{"true", "false"}

// Schema defines a device and the options of each type.
var Schema = &engine.Schema{
	Noun: "audit device",
	Help: "An audit device records requests and responses, with secrets replaced by hashes.",
	Deletion: "The device stops recording. Its salt is deleted, " +
		"so the hashes in its log can no longer be compared with known values.",
	Selector: "type",
	Variants: []engine.Variant{
		{Name: "file", Help: "Appends to a file on each node.", Groups: destination([]engine.Field{
			{Name: "file_path", Kind: engine.Text, Required: true,
				Help: "A file in the audit_directory of the nodes, or stdout, or discard."},
			{Name: "mode", Kind: engine.Text, Default: "0600",
				Help: "Permissions of the file, in octal."},
		})},
		{Name: "socket", Help: "Sends to a TCP, UDP or Unix socket.", Groups: destination([]engine.Field{
			{Name: "address", Kind: engine.Text, Required: true,
				Help: "Host and port of the receiver, or the path of a Unix socket."},
			{Name: "socket_type", Kind: engine.Text, Default: "tcp", Choices: socketTypes,
				Help: "Protocol of the receiver. UDP can lose records unnoticed."},
		})},
		{Name: "syslog", Help: "Sends to the syslog daemon of each node.", Groups: destination([]engine.Field{
			{Name: "facility", Kind: engine.Text, Default: "AUTH",
				Help: "Facility of the messages, such as AUTH or LOCAL0."},
			{Name: "tag", Kind: engine.Text, Default: "grove",
				Help: "Program name in the messages."},
		})},
	},
	Groups: []engine.Group{
		{Title: "General", Fields: []engine.Field{
			{Name: "description", Kind: engine.Text,
				Help: "A note for other operators."},
		}},
		{Title: "Records", Advanced: true, Parent: "options", ParentKind: engine.Pairs, Fields: []engine.Field{
			{Name: "hmac_accessor", Kind: engine.Text, Default: "true", Choices: trueOrFalse,
				Help: "Replaces accessors by hashes too."},
			{Name: "elide_list_responses", Kind: engine.Text, Default: "false", Choices: trueOrFalse,
				Help: "Records only the number of keys of a list."},
			{Name: "log_raw", Kind: engine.Text, Default: "false", Choices: trueOrFalse,
				Help: "Records secrets in clear. Needs allow_audit_log_raw on the nodes."},
			{Name: "prefix", Kind: engine.Text, Format: engine.Verbatim,
				Help: "Text before each record. Needs allow_audit_log_prefixing on the nodes."},
			{Name: "write_timeout", Kind: engine.Text, Default: "2s",
				Help: "Time to wait for one write, at most 30s."},
			{Name: "skip_test", Kind: engine.Text, Default: "false", Choices: trueOrFalse,
				Help: "Enables the device without a test record. Requests fail while no device works."},
		}},
	},
	Compat: engine.Fields{"local": engine.Boolean},
}

func destination(options []engine.Field) []engine.Group {
	return []engine.Group{{Title: "Destination", Parent: "options", ParentKind: engine.Pairs, Fields: options}}
}

// optionNames returns the sorted options that a type of device accepts.
func optionNames(deviceType string) []string {
	names := []string{"exclude", "fallback", "filter", "format"} // only with their defaults
	if deviceType == "file" {
		names = append(names, "path") // the old name of file_path
	}
	for _, g := range Schema.GroupsOf(deviceType) {
		if g.Parent == "options" {
			names = slices.AppendSeq(names, maps.Keys(g.Kinds()))
		}
	}
	slices.Sort(names)
	return names
}
