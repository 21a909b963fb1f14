package sysapi

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var (
	auditFields       = audit.Schema.Kinds()
	auditHashFields   = engine.Fields{"input": engine.Text}
	auditHeaderFields = engine.Fields{"hmac": engine.Boolean}
)

func listAudit(rq *request.Context) (*wire.Response, error) {
	data := map[string]any{}
	for _, d := range rq.Node.AuditTable().Devices {
		data[d.Path] = map[string]any{
			"type": d.Type, "description": d.Description, "path": d.Path, "options": orEmptyMap(d.Options),
			"local": d.Local,
		}
	}
	return wire.LegacySystem(data), nil
}

// auditPath returns the device path from the request, with a trailing slash.
func auditPath(rq *request.Context) string {
	return strings.TrimRight(rq.Fields.Text("path"), "/") + "/"
}

// Size limits of a device's configuration. Device types may add their own.
const (
	maxAuditBytes = 64 << 10
)

// auditDevice builds the requested device with a new salt.
func auditDevice(rq *request.Context) (table.Device, error) {
	d := table.Device{
		Path: auditPath(rq), Type: rq.Fields.Text("type"), Description: rq.Fields.Text("description"),
		Options: rq.Fields.Pairs("options"), Local: rq.Fields.Boolean("local"),
	}
	size := len(d.Path) + len(d.Type) + len(d.Description)
	for k, v := range d.Options {
		size += len(k) + len(v)
	}
	switch {
	case d.Path == "/":
		return d, apierror.BadRequest("backend path must be specified: invalid configuration")
	case size > maxAuditBytes:
		return d, apierror.BadRequest("an audit device has at most %d bytes in all, with its options", maxAuditBytes)
	}
	adviseOfUnknownKeys(rq, "options", audit.DropUnknownOptions(&d))
	if _, err := io.ReadFull(rq.Node.Rand, d.Salt[:]); err != nil {
		return d, fmt.Errorf("generating a salt: %w", err)
	}
	return d, nil
}

// enableAudit adds a device after testing it on all nodes. The device is open here before the
// response is sent. Other nodes open it before they serve any later request.
func enableAudit(rq *request.Context) (*wire.Response, error) {
	d, err := auditDevice(rq)
	switch {
	case rq.Node.Audit == nil:
		return nil, apierror.ErrUnsupportedPath
	case err != nil:
		return nil, err
	case d.Options["skip_test"] != "" && !rq.Node.SupportsVersion(1):
		return nil, apierror.BadRequest("the option skip_test is available once all servers run this release")
	case rq.State.AuditTable.Overlaps(d.Path):
		return nil, apierror.BadRequest("path already in use: invalid configuration")
	}
	if err := rq.Node.Audit.Probe(d, rq.ID()); err != nil {
		return nil, apierror.BadRequest("%v", err)
	}
	if err := tryOnOtherNodes(rq, d); err != nil {
		return nil, err
	}
	if err := startDeathRecords(rq); err != nil {
		return nil, err
	}
	return nil, changeAudit(rq, &fsm.EnableAudit{Caller: rq.CommandCaller(), Device: d})
}

// tryOnOtherNodes refuses a device that fails on another node, because a node that cannot audit serves nobody.
func tryOnOtherNodes(rq *request.Context, d table.Device) error {
	if skip, _ := strconv.ParseBool(d.Options["skip_test"]); skip {
		return nil
	}
	failed, untested := rq.Cluster().TryAuditDevice(rq.Ctx, d, rq.ID())
	if len(failed) > 0 {
		return apierror.BadRequest("the device does not work on every node: %s. Prepare every node, or accept "+
			"that with the option skip_test=true", strings.Join(failed, "; "))
	}
	if len(untested) > 0 {
		rq.Advise("the device was not tested on %d of the nodes, which are down or run an earlier release", len(untested))
	}
	return nil
}

// startDeathRecords makes the state machine keep dead tokens until they are audited. It runs before
// a device is enabled, so that no record is missed.
func startDeathRecords(rq *request.Context) error {
	var begun bool
	rq.Cluster().View(func(v fsm.ClusterView) { begun = v.Tokens().PendingDeaths(0).Begun })
	if begun {
		return nil
	}
	_, err := rq.ProposeAside(rq.Ctx, &fsm.PurgeDead{})
	return err
}

func disableAudit(rq *request.Context) (*wire.Response, error) {
	if d, ok := rq.Node.Audit.Declared(auditPath(rq)); ok {
		return nil, apierror.BadRequest("audit device %q is declared in the configuration: "+
			"remove its audit block and restart the nodes, then disable it", d.Path)
	}
	if err := tryDisable(rq); err != nil {
		return nil, err
	}
	return nil, changeAudit(rq, &fsm.DisableAudit{Caller: rq.CommandCaller(), Path: auditPath(rq)})
}

// tryDisable refuses to leave a node with only devices that fail. If that hit all nodes, no request could undo it.
func tryDisable(rq *request.Context) error {
	if len(rq.Node.AuditTable().Devices) < 2 {
		return nil
	}
	if failed, _ := rq.Cluster().TryDisableAudit(rq.Ctx, auditPath(rq)); len(failed) > 0 {
		return apierror.BadRequest("a node would refuse all requests without this device: %s. First repair or "+
			"disable the devices that fail, or enable another one", strings.Join(failed, "; "))
	}
	return nil
}

// changeAudit proposes a change of the audit table and waits until this node uses it, so that the
// response is audited under the new table.
func changeAudit(rq *request.Context, c fsm.Command) error {
	r, err := rq.Propose(c)
	if err != nil || rq.Node.Audit == nil {
		return err
	}
	if err := rq.Node.WaitIndex(rq.Ctx, r.Index); err != nil {
		return fsm.Errorf(fsm.OutcomeUnknown,
			"the audit devices were changed, but this node has not applied the change yet: %v", err)
	}
	rq.State.AuditTable = rq.Node.AuditTable()
	rq.Node.SyncAudit(rq.State.AuditTable)
	return nil
}

// auditHash returns the HMAC that a device would log for the input.
func auditHash(rq *request.Context) (*wire.Response, error) {
	input, path := rq.Fields.Text("input"), auditPath(rq)
	if input == "" {
		return nil, apierror.BadRequest("the \"input\" parameter is empty")
	}
	d, ok := rq.Node.AuditTable().Device(path)
	if !ok {
		return nil, apierror.BadRequest("unknown audit backend %q", path)
	}
	return wire.LegacySystem(map[string]any{"hash": audit.Hash(d.Salt, input)}), nil
}

func showHeader(h table.Header) map[string]any { return map[string]any{"hmac": h.HMAC} }

func listAuditHeaders(rq *request.Context) (*wire.Response, error) {
	headers := map[string]any{}
	for _, h := range rq.Node.AuditTable().Headers {
		headers[h.Name] = showHeader(h)
	}
	return wire.LegacySystem(map[string]any{"headers": headers}), nil
}

func readAuditHeader(rq *request.Context) (*wire.Response, error) {
	name := rq.Fields.Text("header")
	h, ok := rq.Node.AuditTable().Header(strings.ToLower(name))
	if !ok {
		return nil, apierror.BadRequest("Could not find header in config")
	}
	return wire.LegacySystem(map[string]any{name: showHeader(h)}), nil
}

const maxHeaderName = 256

func putAuditHeader(rq *request.Context) (*wire.Response, error) {
	name := strings.ToLower(rq.Fields.Text("header"))
	if len(name) > maxHeaderName || strings.ContainsFunc(name,
		func(r rune) bool { return r <= ' ' || r >= 0x7f || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r) }) {
		return nil, apierror.BadRequest("%q is not a valid header name: at most %d letters, "+
			"digits and dashes are allowed", name, maxHeaderName)
	}
	return nil, changeAudit(rq, &fsm.PutAuditHeader{
		Caller: rq.CommandCaller(), Header: table.Header{Name: name, HMAC: rq.Fields.Boolean("hmac")},
	})
}

func deleteAuditHeader(rq *request.Context) (*wire.Response, error) {
	return nil, changeAudit(rq, &fsm.DeleteAuditHeader{
		Caller: rq.CommandCaller(), Name: strings.ToLower(rq.Fields.Text("header")),
	})
}
