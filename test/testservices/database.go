package testservices

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/freeport"
)

// Database is a real database server from a Debian package. It listens on loopback and keeps its
// files in a temporary directory.
type Database struct {
	Host string
	Port int
	// Username and Password are the credentials of a superuser.
	Username, Password string
	// CA is the PEM certificate of the CA that certifies the server as 127.0.0.1 and db.example.
	CA string

	cert, key string // file paths
	process   serverProcess

	dataDir string
	// startCopy starts the server of a copy, whose dataDir has the files of the original.
	startCopy func(t testing.TB, c *Database)
}

// serverProcess is the process of a database server.
type serverProcess struct {
	quit  os.Signal // stops the server immediately; nil means os.Kill
	cmd   *exec.Cmd
	ended chan struct{}
	// paused holds the processes that Pause has stopped.
	paused []int
}

// Addr returns the address as host:port.
func (d *Database) Addr() string { return net.JoinHostPort(d.Host, strconv.Itoa(d.Port)) }

// Stop stops the server without a clean shutdown.
func (d *Database) Stop() {
	how := d.process.quit
	if how == nil {
		how = os.Kill
	}
	d.StopWith(how)
}

// StopWith sends a signal to the server, and waits for its end.
func (d *Database) StopWith(how os.Signal) {
	d.Resume()
	d.process.cmd.Process.Signal(how) // fails if the server has already exited
	<-d.process.ended
}

// findProgram finds a program, or skips the test.
func findProgram(t testing.TB, name, pkg string) string {
	t.Helper()
	// Daemons are in /usr/sbin, which is not in every user's PATH.
	for _, try := range []string{name, "/usr/sbin/" + name} {
		if path, err := exec.LookPath(try); err == nil {
			return path
		}
	}
	t.Skipf("NO %s: ITS DATABASE PLUGIN IS NOT TESTED (install the package %s)", strings.ToUpper(name), pkg)
	return ""
}

// newDatabase prepares a port, a certificate and credentials for a server.
func newDatabase(t testing.TB) *Database {
	t.Helper()
	a := NewAuthority(t, "databases", time.Now())
	cert, key := Files(t, a.Issue("database", func(c *x509.Certificate) {
		c.IPAddresses, c.DNSNames, c.ExtKeyUsage = []net.IP{net.IPv4(127, 0, 0, 1)}, []string{"db.example"},
			[]x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	}))
	return &Database{
		Host: "127.0.0.1", Port: freePort(t), Username: "grove", Password: "root-pw", CA: a.PEM(), cert: cert, key: key,
	}
}

func freePort(t testing.TB) int {
	t.Helper()
	port, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// runToEnd runs a program that must succeed.
func runToEnd(t testing.TB, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

func writeFile(t testing.TB, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// start runs the server until the end of the test, and waits until it responds. hello is the
// client's first message, or empty if the server sends first.
func (d *Database) start(t testing.TB, hello string, cmd *exec.Cmd) {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	d.process.cmd, d.process.ended = cmd, make(chan struct{})
	go func() { cmd.Wait(); close(d.process.ended) }()
	t.Cleanup(d.Stop)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for again := time.NewTicker(20 * time.Millisecond); ; {
		err := d.probe(ctx, hello)
		if err == nil {
			return
		}
		select {
		case <-again.C:
			continue
		case <-d.process.ended:
		case <-ctx.Done():
		}
		text, _ := os.ReadFile(log.Name()) // only for the failure message
		t.Fatalf("%s does not serve: %v\n%s", cmd.Path, err, text)
	}
}

func (d *Database) probe(ctx context.Context, hello string) error {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", d.Addr())
	if err != nil {
		return err
	}
	defer c.Close()
	// SetDeadline fails only on a closed connection, which the write reports.
	c.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := io.WriteString(c, hello); err != nil {
		return err
	}
	if _, err := c.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("waiting for a first byte: %w", err)
	}
	return nil // a TLS server responds by closing the connection
}

// Silent starts a server that accepts connections and never responds. The kernel accepts them.
func Silent(t testing.TB) (host string, port int) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	at := l.Addr().(*net.TCPAddr)
	return at.IP.String(), at.Port
}
