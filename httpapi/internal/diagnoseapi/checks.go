package diagnoseapi

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// check judges one subject. Each of its functions may be nil.
type check struct {
	name    string
	members func([]diagnosis.Node) []diagnosis.Finding // all members, including silent ones
	node    func(diagnosis.Node) []diagnosis.Finding   // each member that has sent its details
	state   func(*facts) []diagnosis.Finding           // the replicated state
	// obstacle returns a further reason why the check is incomplete.
	obstacle func(*facts) error
	// primaryOnly marks what a promotion replaces, or what a standby cannot change.
	primaryOnly bool
}

// checks is the list of all checks. Their names are part of the API.
var checks = []check{
	{name: "quorum", members: checkQuorum, obstacle: isDuplicate},
	{name: "zones", members: checkZones, obstacle: isDuplicate},
	{name: "nodes", members: checkHealth, node: diagnosis.CheckJoinAddresses, state: checkCleanedUp},
	{name: "replicas", state: checkReplicas, obstacle: func(f *facts) error { return f.comparisonErr }},
	{name: "releases", members: checkReleases, obstacle: lacksDetails},
	{name: "clocks", node: diagnosis.CheckClock},
	{name: "names", node: diagnosis.CheckNames},
	{name: "configuration", node: diagnosis.CheckConfiguration},
	{name: "seal", node: diagnosis.CheckSeal, state: checkSealsAgree},
	{name: "tls", node: diagnosis.CheckTLS},
	{name: "disk", node: diagnosis.CheckDisk},
	{name: "memory", state: checkMemory},
	{name: "audit", node: diagnosis.CheckAudit, state: checkAuditDevices},
	{name: "backups", state: checkBackups, primaryOnly: true},
	{name: "archive", node: diagnosis.CheckArchive, state: checkArchive, obstacle: lacksArchiveStatus},
	{name: "drill", state: checkDrill, primaryOnly: true},
	{name: "root-tokens", state: checkRootTokens, obstacle: func(f *facts) error { return f.rootErr }, primaryOnly: true},
	{name: "switches", state: checkSwitches, primaryOnly: true},
	{name: "policies", state: checkPolicies, primaryOnly: true},
	{name: "default-policy", state: checkDefaultPolicy, primaryOnly: true},
	{name: "token-roles", state: checkTokenRoles, primaryOnly: true},
	{name: "emergency-rights", state: checkEmergencyRights, primaryOnly: true},
	{name: "unbound-tokens", state: checkUnboundTokens, obstacle: func(f *facts) error { return f.unboundErr }, primaryOnly: true},
	{name: "login-roles", state: checkLoginRoles, obstacle: func(f *facts) error { return f.loginRoleErr }, primaryOnly: true},
	{name: "filters", state: checkFilters, primaryOnly: true},
	{name: "origins", state: checkOrigins, obstacle: func(f *facts) error { return f.originErr }, primaryOnly: true},
	{name: "incidents", state: checkIncidents, primaryOnly: true},
	{name: "restored-keys", state: checkRestoreTraces, obstacle: func(f *facts) error { return f.traceErr }, primaryOnly: true},
	{name: "namespace-limits", state: checkNamespaceLimits, primaryOnly: true},
	{name: "plugins", node: diagnosis.CheckPlugins, state: checkPluginUses, obstacle: lacksPluginHashes},
	{name: "plugin-intents", state: checkIntents, primaryOnly: true},
	{name: "revocations", state: checkRevocations, primaryOnly: true},
	{name: "issuers", state: checkIssuers, obstacle: func(f *facts) error { return f.issuerErr }, primaryOnly: true},
}

var (
	errNoMembers = errors.New("this node cannot ask the members")
	errStale     = errors.New("no quorum confirms that this node's state is current")
)

func judge(f *facts) *diagnosis.Report {
	report := diagnosis.NewReport()
	report.Members = listMembers(f.nodes)
	for _, c := range checks {
		if c.primaryOnly && f.archive.Role != fsm.RolePrimary {
			report.Omitted = append(report.Omitted, c.name)
			continue
		}
		if found, err := c.run(f); err != nil {
			report.Add(c.name, err.Error(), found...)
		} else {
			report.Add(c.name, "", found...)
		}
	}
	return report
}

// run returns the findings, and an error if there may be more.
func (c check) run(f *facts) (found []diagnosis.Finding, err error) {
	if c.members != nil {
		if len(f.nodes) == 0 {
			return nil, errNoMembers
		}
		found = c.members(f.nodes)
	}
	if c.node != nil {
		detailed := slices.DeleteFunc(slices.Clone(f.nodes), func(n diagnosis.Node) bool { return n.Details == nil })
		found, err = append(found, checkEach(detailed, c.node)...), lacksDetails(f)
	}
	if c.state != nil {
		if f.stale {
			return found, errStale
		}
		found = append(found, c.state(f)...)
	}
	if c.obstacle != nil {
		err = cmp.Or(err, c.obstacle(f))
	}
	return found, err
}

func checkEach(nodes []diagnosis.Node, check func(diagnosis.Node) []diagnosis.Finding) (found []diagnosis.Finding) {
	for _, n := range nodes {
		for _, f := range check(n) {
			f.Nodes = []string{n.ID}
			found = append(found, f)
		}
	}
	return found
}

func lacksDetails(f *facts) error {
	var ids []string
	for _, n := range f.nodes {
		if n.Details == nil {
			ids = append(ids, n.ID)
		}
	}
	switch {
	case len(f.nodes) == 0:
		return errNoMembers
	case f.duplicate:
		return isDuplicate(f)
	case f.removed:
		return errors.New("the members do not report to a removed node: ask one of them")
	case len(ids) > 0:
		return fmt.Errorf("there is no report from %s, which may be down or run an earlier release", strings.Join(ids, ", "))
	}
	return nil
}

func isDuplicate(f *facts) error {
	if f.duplicate {
		return errors.New("this process is no member while another one runs under its ID: ask a member")
	}
	return nil
}
