package server

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// review returns warnings about a valid configuration that will not work as its author expects.
// They are no errors, because a node that ran before must still start.
func (c *config) review(now time.Time) []string {
	return slices.Concat(c.reviewPaths(), c.reviewLogFile(), c.reviewListeners(), c.reviewCertificates(now),
		c.reviewPlugins())
}

// reviewPaths warns of paths that are written for a shell.
func (c *config) reviewPaths() (warnings []string) {
	check := func(option, path string) {
		if hint := textfile.UnexpandedPath(path); hint != "" {
			warnings = append(warnings, fmt.Sprintf("%s = %q: %s", option, path, hint))
		}
	}
	check("path", c.Storage.Path)
	check("log_file", c.LogFile.Path)
	check("pid_file", c.PIDFile)
	check("cluster_key_file", c.Join.KeyFile)
	check("seal_key_file", c.SealKeyFile)
	check("audit_directory", c.Audit.Directory)
	for _, d := range c.Audit.Devices {
		check("file_path", d.Options["file_path"])
	}
	for _, l := range c.Listeners {
		check("tls_cert_file", l.TLS.CertFile)
		check("tls_key_file", l.TLS.KeyFile)
		check("tls_client_ca_file", l.TLS.ClientCAFile)
	}
	for _, j := range c.Storage.Joins {
		check("leader_ca_cert_file", j.CAFile)
		check("leader_client_cert_file", j.CertFile)
		check("leader_client_key_file", j.KeyFile)
	}
	return warnings
}

// reviewLogFile warns of a log file whose folder is missing.
func (c *config) reviewLogFile() []string {
	path := c.LogFile.Path
	if _, err := os.Stat(filepath.Dir(path)); !os.IsNotExist(err) || textfile.UnexpandedPath(path) != "" {
		return nil
	}
	return []string{fmt.Sprintf("log_file = %q: the folder does not exist, and Grove does not create it", path)}
}
