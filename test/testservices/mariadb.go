package testservices

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// NewMariaDB runs a MariaDB until the end of the test.
func NewMariaDB(t testing.TB) *Database {
	t.Helper()
	daemon := findProgram(t, "mariadbd", "mariadb-server")
	install := findProgram(t, "mariadb-install-db", "mariadb-server")
	dir := t.TempDir()
	d := newDatabase(t)
	data, users := filepath.Join(dir, "data"), filepath.Join(dir, "users.sql")
	writeFile(t, users,
		fmt.Sprintf("CREATE USER '%s'@'%%' IDENTIFIED BY '%s';\nGRANT ALL PRIVILEGES ON *.* TO '%[1]s'@'%%' "+
			"WITH GRANT OPTION;\n", d.Username, d.Password))
	d.dataDir = data
	runToEnd(t, exec.Command(install,
		append(d.mariaDBFlags(t), "--skip-test-db", "--auth-root-authentication-method=normal")...))
	d.startCopy = func(t testing.TB, c *Database) { c.startMariaDB(t, daemon) }
	d.startMariaDB(t, daemon, "--init-file="+users)
	return d
}

// mariaDBFlags returns the flags that the server and its installer share.
func (d *Database) mariaDBFlags(t testing.TB) []string {
	// A starting server deletes the temporary tables in its tmpdir, even those of another server.
	flags := []string{
		"--no-defaults", "--datadir=" + d.dataDir, "--tmpdir=" + t.TempDir(), "--innodb-buffer-pool-size=8M",
		"--innodb-log-file-size=4M", "--aria-pagecache-buffer-size=4M", "--key-buffer-size=1M",
	}
	if os.Geteuid() == 0 {
		flags = append(flags, "--user=root") // MariaDB refuses to run as root without this flag
	}
	return flags
}

func (d *Database) startMariaDB(t testing.TB, daemon string, more ...string) {
	t.Helper()
	flags := append(d.mariaDBFlags(t), "--bind-address="+d.Host, fmt.Sprintf("--port=%d", d.Port),
		"--socket=s", // relative to the data directory: socket paths are limited to about 100 bytes
		"--ssl-cert="+d.cert, "--ssl-key="+d.key,
		// Any server can get a replica. In strict mode, a replica that has written by itself stops.
		fmt.Sprintf("--server-id=%d", d.Port), "--log-bin=bin", "--log-slave-updates", "--gtid-strict-mode",
		"--log-bin-trust-function-creators")
	d.start(t, "", exec.Command(daemon, append(flags, more...)...))
}
