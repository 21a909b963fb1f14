package diagnoseapi

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// auditFile returns the destination of a file device, or "" for another type.
func auditFile(d audit.Device) string {
	if d.Type != "file" {
		return ""
	}
	return path.Clean(strings.TrimSpace(cmp.Or(d.Options["file_path"], d.Options["path"])))
}

func checkAuditDevices(f *facts) (found []diagnosis.Finding) {
	var recording []audit.Device
	for _, d := range f.auditDevices {
		unsafe := diagnosis.Finding{
			Severity: diagnosis.Warning,
			Advice:   "When two other devices keep the records, disable this one.",
			Commands: []string{"grove audit list -detailed"},
		}
		if file := auditFile(d); file == "discard" || file == "/dev/null" {
			unsafe.Problem = "The audit device " + d.Path + " discards its records."
			unsafe.Consequence = "While the other devices fail, a node serves requests without a trail."
			found = append(found, unsafe)
			continue
		}
		recording = append(recording, d)
		if raw, _ := strconv.ParseBool(d.Options["log_raw"]); raw {
			unsafe.Problem = "The audit device " + d.Path + " has log_raw."
			unsafe.Consequence = "Every reader of its trail gets tokens and secrets in clear."
			found = append(found, unsafe)
		}
	}
	switch len(recording) {
	case 0:
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Critical,
			Problem:     "No audit device is enabled that keeps records.",
			Consequence: "After an incident, nothing shows who has read or changed what.",
			Advice:      "Enable a device.",
			Commands:    []string{f.enableAuditCommand(f.allowedAuditFile())},
		})
	case 1:
		file := "stdout"
		if auditFile(recording[0]) == file {
			file = f.allowedAuditFile()
		}
		found = append(found, diagnosis.Finding{
			Severity:    diagnosis.Warning,
			Problem:     "Only one audit device keeps records.",
			Consequence: "A node refuses all requests while no device works.",
			Advice:      "Enable a second device that does not depend on the same disk or receiver.",
			Commands:    []string{f.enableAuditCommand(file)},
		})
	}
	return found
}

// allowedAuditFile returns a file in the audit_directory of the nodes.
func (f *facts) allowedAuditFile() string {
	for _, n := range f.nodes {
		if n.Details != nil && n.Details.AuditDirectory != "" {
			return path.Join(n.Details.AuditDirectory, "audit.log")
		}
	}
	return "FOLDER/audit.log"
}

// enableAuditCommand returns the command that enables a file device at a free path.
func (f *facts) enableAuditCommand(file string) string {
	name := "file"
	taken := func(d audit.Device) bool { return strings.HasPrefix(d.Path, name+"/") }
	for i := 2; slices.ContainsFunc(f.auditDevices, taken); i++ {
		name = fmt.Sprint("file-", i)
	}
	return "grove audit enable -path=" + name + " file file_path=" + diagnosis.ShellWord(file)
}
