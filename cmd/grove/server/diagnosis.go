package server

import (
	"path/filepath"
	"time"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// plainListeners returns the addresses of the listeners that serve clients without TLS.
func (c *nodeConfig) plainListeners() (addresses []string) {
	for _, l := range c.listeners {
		if l.tls == nil && !l.metricsOnly.Enabled {
			addresses = append(addresses, l.address)
		}
	}
	return addresses
}

// proxyLoginListeners returns the addresses of the listeners at which a proxy's own certificate logs in.
func (c *nodeConfig) proxyLoginListeners() (addresses []string) {
	for _, l := range c.listeners {
		asksForCertificates := l.tls != nil && !l.tls.options.NoClient && !l.metricsOnly.Enabled
		if p := l.proxies; asksForCertificates && len(p.Addresses) > 0 && p.CertificateHeader == "" && !p.RejectNotPresent {
			addresses = append(addresses, l.address)
		}
	}
	return addresses
}

// dataPath returns the path of the data directory that operators know.
func (c *nodeConfig) dataPath() string {
	if c.cluster.Lock != nil {
		return c.cluster.Lock.ConfiguredPath()
	}
	return c.cluster.DataDir
}

// reportDetails lets the node describe its listeners and audit devices in a diagnosis.
func (in *instance) reportDetails(c *nodeConfig) {
	fixed := diagnosis.Details{PlainListeners: c.plainListeners(), IgnoredRestrictions: c.ignoredRestrictions}
	fixed.ProxyLoginListeners = c.proxyLoginListeners()
	fixed.TracingError, fixed.LacksSampler = in.tracingError, in.tracer != nil && in.tracer.LacksSampler()
	// Abs fails only without a working directory. The folders then stay unknown.
	fixed.DataDirectory, _ = filepath.Abs(c.dataPath())
	if c.permissions != nil && c.permissions.Directory != "" {
		fixed.AuditDirectory, _ = filepath.Abs(c.permissions.Directory)
	}
	in.node.SetServerDetails(func() diagnosis.Details {
		d, listeners := fixed, in.allTLSListeners()
		d.CertificateEnds, d.FailingAudit = earliestEnds(listeners), in.auditBroker.Failing()
		d.Plugins = in.declarations.diagnose(in.node)
		for _, l := range listeners {
			if err := l.failure.Load(); err != nil {
				d.ReloadErrors = append(d.ReloadErrors, (*err).Error())
			}
		}
		return d
	})
}

// DiagnoseConfig runs the checks that need only the configuration of a node. It starts, writes and sends nothing.
func DiagnoseConfig(paths []string, env *process.Env) *diagnosis.Report {
	command := "grove validate"
	for _, path := range paths {
		command += " " + diagnosis.ShellWord(path)
	}
	finding := func(severity diagnosis.Severity, problem, consequence string) diagnosis.Finding {
		return diagnosis.Finding{
			Severity: severity, Problem: problem, Consequence: consequence,
			Advice: "Correct the configuration, and check it again.", Commands: []string{command},
		}
	}
	report := diagnosis.NewReport()
	c, nc, warnings, err := validateConfig(paths, env)
	if err != nil {
		report.Add("configuration", "", finding(diagnosis.Critical, err.Error(), "The node does not start."))
		report.Add("seal", "the configuration is invalid")
		report.Add("tls", "the configuration is invalid")
		return report
	}
	var found []diagnosis.Finding
	for _, w := range warnings {
		found = append(found, finding(diagnosis.Warning, w, "The node starts, but may not work as you expect."))
	}
	var secured []*listenerTLS
	for _, l := range nc.listeners {
		if l.tls != nil {
			secured = append(secured, l.tls)
		}
	}
	node := diagnosis.Node{Details: &diagnosis.Details{
		Time: time.Now(), Seal: c.sealType(), PlainListeners: nc.plainListeners(), CertificateEnds: earliestEnds(secured),
		ProxyLoginListeners: nc.proxyLoginListeners(),
	}}
	report.Add("configuration", "", append(found, diagnosis.CheckConfiguration(node)...)...)
	report.Add("seal", "", diagnosis.CheckSeal(node)...)
	report.Add("tls", "", diagnosis.CheckTLS(node)...)
	return report
}

// sealType returns the type of the configured seal, or "".
func (c *config) sealType() string {
	switch {
	case c.Seal.wantsUnsealKeys():
		return fsm.ShamirSeal
	case c.Seal.active != nil:
		return c.Seal.active.Type()
	}
	return ""
}
