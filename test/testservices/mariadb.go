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
	// A starting server deletes the temporary tables in its tmpdir, even those of another server.
	args := []string{
		"--no-defaults", "--datadir=" + data, "--tmpdir=" + dir, "--innodb-buffer-pool-size=8M",
		"--innodb-log-file-size=4M",
	}
	if os.Geteuid() == 0 {
		args = append(args, "--user=root") // MariaDB refuses to run as root without this flag
	}
	runToEnd(t, exec.Command(install, append(args, "--skip-test-db", "--auth-root-authentication-method=normal")...))
	d.start(t, "", exec.Command(daemon,
		append(args, "--bind-address="+d.Host, fmt.Sprintf("--port=%d", d.Port), "--init-file="+users,
			"--socket=s", // relative to the data directory: socket paths are limited to about 100 bytes
			"--ssl-cert="+d.cert, "--ssl-key="+d.key, "--skip-log-bin")...))
	return d
}
