package testservices

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
)

// NewRedis runs Redis until the end of the test. If secure is set, it accepts only TLS.
func NewRedis(t testing.TB, secure bool) *Database {
	t.Helper()
	daemon, dir := findProgram(t, "redis-server", "redis-server"), t.TempDir()
	d := newDatabase(t)
	conf := fmt.Sprintf("port %d\n", d.Port)
	if secure {
		conf = fmt.Sprintf("port 0\ntls-port %d\ntls-cert-file %s\ntls-key-file %s\ntls-auth-clients no\n",
			d.Port, d.cert, d.key)
	}
	conf += fmt.Sprintf("bind %s\ndir %s\nsave \"\"\naclfile users\n", d.Host, dir)
	writeFile(t, filepath.Join(dir, "users"),
		fmt.Sprintf("user default off\nuser %s on >%s ~* &* +@all\n", d.Username, d.Password))
	writeFile(t, filepath.Join(dir, "conf"), conf)
	cmd := exec.Command(daemon, "conf")
	cmd.Dir = dir
	d.start(t, "PING\r\n", cmd)
	d.dataDir = dir
	d.startCopy = func(t testing.TB, c *Database) {
		port := "--port"
		if secure {
			port = "--tls-port"
		}
		c.start(t, "PING\r\n",
			exec.Command(daemon, filepath.Join(c.dataDir, "conf"), port, fmt.Sprint(c.Port), "--dir", c.dataDir))
	}
	return d
}
