package sim

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/audit"
)

// auditChanged is the key in configModel.changed for changes of audit devices and headers.
const auditChanged = "audit devices"

var auditPaths = []string{"file/", "file/a/", "syslog/", "s/", "file", ""}

// auditCommand makes a command about audit devices or audited headers.
func (g *generator) auditCommand() fsm.Command {
	path, name := auditPaths[g.r.IntN(len(auditPaths))], []string{"x-a", "x-b", "X-A", ""}[g.r.IntN(4)]
	switch g.r.IntN(4) {
	case 0:
		return &fsm.EnableAudit{Caller: g.caller(), Device: audit.Device{
			Path: path, Type: "file", Options: map[string]string{"file_path": "discard", "mode": "0600"},
			Salt: audit.Salt{byte(g.r.IntN(256))},
		}}
	case 1:
		return &fsm.DisableAudit{Caller: g.caller(), Path: path}
	case 2:
		return &fsm.PutAuditHeader{Caller: g.caller(), Header: audit.Header{Name: name, HMAC: g.r.IntN(2) == 0}}
	}
	return &fsm.DeleteAuditHeader{Caller: g.caller(), Name: name}
}

// purgeDead makes a command that purges some dead tokens, as the leader does after it has audited
// their deaths. Sometimes the command is outdated.
func (g *generator) purgeDead() fsm.Command {
	d := g.deaths(g.r.IntN(30))
	for _, dead := range d.Dead {
		if n := g.m.accessors[dead.Token.Accessor]; n == nil || n.alive(g.m.at) {
			panic(fmt.Sprintf("live token %s is listed as dead", dead.Token.Accessor))
		}
	}
	if g.r.IntN(8) == 0 {
		d.After--
	}
	return &fsm.PurgeDead{After: d.After, Steps: d.Steps}
}

// forRequest attaches a request ID to c.
func (g *generator) forRequest(c fsm.Command) fsm.Command {
	named, err := fsm.NewForRequest([]string{"r1", "r2"}[g.r.IntN(2)], c)
	if err != nil {
		panic(err)
	}
	return named
}

// auditModel models audit devices and audited headers.
type auditModel struct{ devices, headers map[string]bool }

func newAuditModel() auditModel { return auditModel{map[string]bool{}, map[string]bool{}} }

// applyAudit applies a command made by auditCommand.
func (m *model) applyAudit(c fsm.Command) fsm.Code {
	switch c := c.(type) {
	case *fsm.EnableAudit:
		p := c.Device.Path
		if p == "" || p[len(p)-1] != '/' {
			return fsm.Invalid
		}
		for other := range m.audits.devices {
			if strings.HasPrefix(other, p) || strings.HasPrefix(p, other) {
				return fsm.Invalid
			}
		}
		m.audits.devices[p] = true
	case *fsm.DisableAudit:
		if !m.audits.devices[c.Path] {
			return 0
		}
		delete(m.audits.devices, c.Path)
	case *fsm.PutAuditHeader:
		if c.Header.Name == "" || c.Header.Name == "X-A" {
			return fsm.Invalid
		}
		m.audits.headers[c.Header.Name] = true
	case *fsm.DeleteAuditHeader:
		if !m.audits.headers[c.Name] {
			return 0
		}
		delete(m.audits.headers, c.Name)
	}
	m.config.markChanged(auditChanged)
	return 0
}

// compare checks the machine's audit devices and headers against the model.
func (m *auditModel) compare(t *audit.Table) error {
	same := len(t.Devices) == len(m.devices) && len(t.Headers) == len(m.headers)
	for _, d := range t.Devices {
		same = same && m.devices[d.Path]
	}
	for _, h := range t.Headers {
		same = same && m.headers[h.Name]
	}
	if !same {
		return fmt.Errorf("audit table is %+v, want %+v", t, *m)
	}
	return nil
}
