package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"
)

// The limits of time equal those of the alert rules.
const (
	maxClockSkew      = 2 * time.Second
	certificateNotice = 7 * 24 * time.Hour
	maxArchiveLag     = time.Minute
	// diskReserve is twice the largest log. A node also needs room to write one snapshot and to receive one.
	diskReserve = 1 << 30
)

// Commands for a node of the Debian package.
const (
	StartCommand   = "sudo systemctl start grove"
	LogCommand     = "sudo journalctl -u grove -n 50"
	restartCommand = "sudo systemctl restart grove"
	reloadCommand  = "sudo systemctl reload grove"
	DiskCommand    = "df -h /var/lib/grove"
)

// CauseSealed is the Cause of a node that waits for unseal keys, and CauseKeyService that of one that waits
// for its key service. The other causes are those of sys/health.
const (
	CauseSealed     = "sealed"
	CauseKeyService = "key_service"
)

// remedy returns the advice and the command for a cause.
func remedy(cause string) (advice, command string) {
	switch cause {
	case CauseSealed:
		return "Send the node enough unseal keys, one with each call.", "grove operator unseal"
	case CauseKeyService:
		return "Restore the node's access to its key service. It then unseals itself.", LogCommand
	case "uninitialized":
		return "The log says why the node has not joined. Only a new cluster needs `grove operator init`.", LogCommand
	case "removed":
		return "If the node should return, stop it, and check that `grove token lookup` succeeds at another node. " +
			"Then move its data directory aside, and start it.", LogCommand
	case "second_cluster":
		return "If the other cluster serves and your tokens work there, stop this node, move its data directory aside, " +
			"and start it. To keep both clusters, correct its retry_join and restart it.", LogCommand
	case "duplicate":
		return "Stop this process. If it should take the other one's place instead, remove that member with " +
			"`grove operator raft remove-peer`.", LogCommand
	case "no_quorum", "no_leader", "cut_off":
		return "Start the voters that are down, and repair the network between the cluster ports.", LogCommand
	case "starting", "behind":
		return "If the node does not catch up, relieve its disk and its processors, " +
			"and repair the network between the cluster ports.", LogCommand
	case "disk_slow":
		return "Move other work off the disk, or replace it with a faster one.", "vmstat 1 5"
	case "disk_failed":
		return "Free or replace the disk. Delete nothing in the data directory.", DiskCommand
	case "audit":
		return "Repair the disk or the receiver of the audit device that the log names.", LogCommand
	case "archive":
		return "Restore the node's access to the archive. If the status reports lost writes, follow its instructions.",
			"grove operator archive status"
	}
	return "If this lasts, check that the other nodes run, and read the node's log.", LogCommand
}

// CheckHealth finds a node that does not serve.
func CheckHealth(n Node) []Finding {
	f := Finding{Severity: Critical, Consequence: "Its clients get errors, and it cannot stand in for another node."}
	switch {
	case n.Silent:
		f.Problem, f.Commands = "The node does not answer.", []string{LogCommand, StartCommand}
		f.Advice = "Start or unseal it, or repair its network. If it is lost for good, replace or remove it."
	case n.Cause != "":
		advice, command := remedy(n.Cause)
		f.Problem = fmt.Sprintf("The node cannot serve (%s): %s.", n.Cause, n.Reason)
		f.Advice, f.Commands = advice, []string{command}
	default:
		return nil
	}
	return []Finding{f}
}

// CheckNames finds failing lookups of the members' host names.
func CheckNames(n Node) []Finding {
	if n.Details.LookupWarning == "" {
		return nil
	}
	return []Finding{{
		Severity:    Warning,
		Problem:     fmt.Sprintf("Name resolution fails or is slow: %s.", n.Details.LookupWarning),
		Consequence: "The node uses the last answer while its name servers are silent, but has none after a restart.",
		Advice:      "Repair the name servers of this machine, or the record of the member, before you restart the node.",
		Commands:    []string{"cat /etc/resolv.conf"},
	}}
}

// CheckClock finds a wrong clock.
func CheckClock(n Node) []Finding {
	if n.ClockSkew.Abs() <= maxClockSkew {
		return nil
	}
	return []Finding{{
		Severity:    Warning,
		Problem:     fmt.Sprintf("The clock differs from those of the voters by %s.", n.ClockSkew.Abs().Round(time.Second)),
		Consequence: "The cluster ignores this clock. Without a majority of right clocks, it cannot tell how long it was off.",
		Advice:      "Synchronize the clock.",
		Commands:    []string{"sudo timedatectl set-ntp true"},
	}}
}

// CheckConfiguration finds the restrictions that a node ignores, listeners whose clients may log in as
// their proxy, and mistakes in the variables for tracing. It needs n.Details.
func CheckConfiguration(n Node) (found []Finding) {
	for _, warning := range n.Details.IgnoredRestrictions {
		found = append(found, Finding{
			Severity:    Warning,
			Problem:     "The node ignores a restriction: " + warning,
			Consequence: "It allows or shows more than its configuration says.",
			Advice:      "Correct the option, or enforce it in a proxy and remove it. Then restart the node.",
			Commands:    []string{restartCommand},
		})
	}
	for _, address := range n.Details.ProxyLoginListeners {
		found = append(found, Finding{
			Severity: Warning,
			Problem: "The listener " + address + " trusts proxies, and accepts their own client certificates in requests " +
				"without X-Forwarded-For.",
			Consequence: "If a method cert trusts the certificate of a proxy, all its clients can log in as the proxy.",
			Advice: "Set x_forwarded_for_reject_not_present, or x_forwarded_for_client_cert_header if the proxies replace " +
				"that header, or tls_disable_client_certs if no client needs a certificate. Then restart the node.",
			Commands: []string{restartCommand},
		})
	}
	return append(found, checkTracing(n.Details)...)
}

func checkTracing(d *Details) []Finding {
	switch {
	case d.TracingError != "":
		return []Finding{{
			Severity:    Warning,
			Problem:     "Tracing is off because of an invalid variable: " + d.TracingError,
			Consequence: "The collector receives no spans from this node.",
			Advice:      "Correct the variable in the node's environment, or set OTEL_SDK_DISABLED=true. Then restart the node.",
			Commands:    []string{restartCommand},
		}}
	case d.LacksSampler:
		return []Finding{{
			Severity:    Warning,
			Problem:     "The node traces every request, because its environment names a collector but no sampler.",
			Consequence: "That slows a busy node down.",
			Advice: "Set OTEL_TRACES_SAMPLER=traceidratio and OTEL_TRACES_SAMPLER_ARG=0.01, or OTEL_TRACES_SAMPLER=always_on " +
				"to keep all traces, or OTEL_SDK_DISABLED=true for none. Then restart the node.",
			Commands: []string{restartCommand},
		}}
	}
	return nil
}

// CheckSeal finds keys in clear, and a seal that would not open them. Like the checks below, it needs n.Details.
func CheckSeal(n Node) []Finding {
	switch d := n.Details; {
	case d.SealFailure != "":
		return []Finding{{
			Severity:    Critical,
			Problem:     "The key service fails: " + d.SealFailure,
			Consequence: "The node may stay sealed at its next start.",
			Advice: "Repair the service or the node's credentials. Restart no node until the status shows no failure. " +
				"Only a changed block or variable needs a restart: try it on one node first. If the service has lost the " +
				"node's version of its key for good, `grove write -f sys/grove/rewrap-seal` moves to the present one.",
			Commands: []string{"grove operator seal-status"},
		}}
	case d.SealPending != "":
		return []Finding{{
			Severity:    Critical,
			Problem:     "The change of the seal is unfinished: " + d.SealPending,
			Consequence: "The configured seal does not protect the data directory yet.",
			Advice:      "Remove that cause, and keep any earlier seal until every node is done.",
			Commands:    []string{"grove operator seal-status"},
		}}
	case d.Seal == "":
		return []Finding{{
			Severity:    Critical,
			Problem:     "The data directory has no seal.",
			Consequence: "A stolen disk or a copy of it reveals every stored secret, and lets the thief join the cluster.",
			Advice: "Add a seal block to the configuration, and restart one node after the other. " +
				"A node without any seal block also takes the unseal keys as its seal, with `grove operator unseal -migrate`.",
			Commands: []string{restartCommand},
		}}
	}
	return nil
}

// CheckJoinAddresses finds retry_join addresses that lead to another cluster, or that the node cannot ask.
func CheckJoinAddresses(n Node) (found []Finding) {
	if n.Cause == "second_cluster" { // the addresses are right, and CheckHealth has the remedy
		return nil
	}
	for _, address := range slices.Sorted(maps.Keys(n.Details.ForeignClusters)) {
		f := Finding{
			Severity: Warning,
			Problem: fmt.Sprintf("The retry_join address %s belongs to another cluster, %s.", address,
				n.Details.ForeignClusters[address]),
			Consequence: "A node that starts empty may join that cluster, and clients that use the address get other data.",
			Advice: "Correct retry_join and restart the node. If the node at that address belongs here, check that " +
				"no client needs its data. Then stop it, move its data directory aside, and start it.",
			Commands: []string{"grove status -address=" + ShellWord(address)},
		}
		if n.Details.SoleVoter { // it was probably initialized before it had its configuration
			f.Severity = Critical
			f.Consequence = "This node is a cluster of its own and will never join. Its clients get other data."
			f.Advice = "Correct retry_join and restart the node. If this node belongs there, check that " +
				"no client needs its data. Then stop it, move its data directory aside, and start it."
		}
		found = append(found, f)
	}
	for _, address := range slices.Sorted(maps.Keys(n.Details.UnreadableJoinAddresses)) {
		found = append(found, Finding{
			Severity: Warning,
			Problem: fmt.Sprintf("The retry_join address %s does not answer as a node: %s", address,
				n.Details.UnreadableJoinAddresses[address]),
			Consequence: "A node that loses its data cannot join there, and init may then create a second cluster.",
			Advice: "Correct the address or its TLS options in retry_join, and restart the node. " +
				"A proxy at that address must pass GET /v1/sys/grove/cluster.",
			Commands: []string{"grove status -address=" + ShellWord(address)},
		})
	}
	return found
}

// CheckTLS finds listeners without TLS, certificates near their end, and a cluster authority outside its
// lifetime.
func CheckTLS(n Node) (found []Finding) {
	for _, address := range n.Details.PlainListeners {
		f := Finding{
			Severity:    Critical,
			Problem:     "The listener " + address + " has no TLS.",
			Consequence: "Anyone on the network path can read tokens, passwords and secrets.",
			Advice:      "Replace tls_disable by tls_cert_file and tls_key_file, and restart one node after the other.",
			Commands:    []string{restartCommand},
		}
		if host, _, _ := net.SplitHostPort(address); host == "localhost" || net.ParseIP(host).IsLoopback() {
			f.Severity, f.Problem = Warning, "A listener on loopback has no TLS."
			f.Consequence = "Tokens and secrets travel in clear within the machine."
		}
		if !slices.ContainsFunc(found, f.sameProblem) {
			found = append(found, f)
		}
	}
	for _, failure := range n.Details.ReloadErrors {
		found = append(found, Finding{
			Severity:    Critical,
			Problem:     "The last reload of a listener has failed: " + failure,
			Consequence: "The node keeps its earlier certificate, and may not serve after a restart.",
			Advice:      "Repair the files, and reload the node.",
			Commands:    []string{reloadCommand},
		})
	}
	for _, file := range slices.Sorted(maps.Keys(n.Details.CertificateEnds)) {
		if end := n.Details.CertificateEnds[file]; end.Sub(n.Details.Time) < certificateNotice {
			f := Expiry("The certificate "+file, end, n.Details.Time)
			f.Consequence = "Clients refuse to connect to a node with an expired certificate."
			f.Advice, f.Commands = "Replace the certificate and its key, and reload the node.", []string{reloadCommand}
			found = append(found, f)
		}
	}
	return append(found, checkAuthority(n.Details)...)
}

func checkAuthority(d *Details) []Finding {
	f := Finding{
		Severity:    Warning,
		Consequence: "Nodes of releases up to 0.7.0 refuse all members. Later releases ignore the dates.",
		Advice: "Correct the clocks, and start or remove the members that are down. " +
			"The leader then renews the authority by itself.",
		Commands: []string{"grove operator raft list-peers"},
	}
	switch {
	case d.Time.Before(d.AuthorityStart):
		f.Problem = "The authority of the cluster is not yet valid: it begins on " + FormatTime(d.AuthorityStart) + "."
	case !d.AuthorityEnd.IsZero() && d.Time.After(d.AuthorityEnd):
		f.Problem = "The authority of the cluster has expired: it ended on " + FormatTime(d.AuthorityEnd) + "."
	default:
		return nil
	}
	return []Finding{f}
}

// Expiry returns a finding with the severity and the problem of a certificate near or after its end.
func Expiry(subject string, end, now time.Time) Finding {
	if end.After(now) {
		return Finding{Severity: Warning, Problem: subject + " expires on " + FormatTime(end) + "."}
	}
	return Finding{Severity: Critical, Problem: subject + " expired on " + FormatTime(end) + "."}
}

// FormatTime returns a time for the text of a finding.
func FormatTime(t time.Time) string { return t.UTC().Format("2006-01-02 at 15:04 UTC") }

// CheckAudit finds audit devices that fail.
func CheckAudit(n Node) (found []Finding) {
	for _, path := range n.Details.FailingAudit {
		found = append(found, Finding{
			Severity:    Critical,
			Problem:     "The audit device " + path + " fails.",
			Consequence: "Its trail has a gap, and the node refuses requests while no device works.",
			Advice:      "Repair its disk or its receiver, and let the node open it again.",
			Commands:    []string{reloadCommand},
		})
	}
	return found
}

// CheckDisk finds a data directory without room for the log and the snapshots.
func CheckDisk(n Node) []Finding {
	f := Finding{
		Severity:    Critical,
		Consequence: "Once the disks of a majority are full or have failed, every write and every revocation fails.",
		Advice:      "Free, enlarge or replace the disk. Delete nothing in the data directory.",
		Commands:    []string{DiskCommand},
	}
	switch d, needed := n.Details, diskReserve+2*n.Details.StateBytes; {
	case n.DiskFull:
		f.Problem = "The disk is full: the log has at most its reserve left."
	case d.DiskError != "":
		f.Problem = "The disk does not report its free space: " + d.DiskError
	case d.DiskFree < needed:
		f.Severity = Warning
		f.Problem = fmt.Sprintf("The disk has %d MiB free, and should have %d MiB.", d.DiskFree>>20, needed>>20)
	default:
		return nil
	}
	return []Finding{f}
}

// CheckArchive finds a node that fails to write or to follow the archive, and a standby that lacks settings.
func CheckArchive(n Node) (found []Finding) {
	d := n.Details
	if len(d.SiteLacks) > 0 {
		found = append(found, Finding{
			Severity:    Warning,
			Problem:     "This site lacks audit devices or snapshot schedules of the primary: " + strings.Join(d.SiteLacks, ", "),
			Consequence: "A promotion does not bring them along.",
			Advice:      "Set them up here under the same names.",
			Commands:    []string{"grove operator standby status"},
		})
	}
	if d.ArchiveError == "" && d.ArchiveLag <= maxArchiveLag {
		return found
	}
	if cause, ok := strings.CutPrefix(d.ArchiveError, "pruning: "); ok && d.ArchiveLag <= maxArchiveLag {
		return append(found, Finding{
			Severity:    Warning,
			Problem:     "The archive cannot be pruned: " + cause,
			Consequence: "The store keeps growing, and erased secrets stay in it beyond the retention.",
			Advice:      "Let the nodes read and delete the archive's objects. The leader tries again within a minute.",
			Commands:    []string{"grove operator archive status"},
		})
	}
	return append(found, Finding{
		Severity: Critical,
		Problem: fmt.Sprintf("The archive lags by %s: %s", d.ArchiveLag.Round(time.Second),
			cmp.Or(d.ArchiveError, "the store is slow.")),
		Consequence: "The loss of the primary site would lose more than seconds of writes.",
		Advice:      "Repair the store or the node's access to it, unless the error names another remedy.",
		Commands:    []string{"grove operator archive status"},
	})
}
