package testservices

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// PostgreSQL is a Database with helpers for queries.
type PostgreSQL struct {
	*Database

	t     testing.TB
	bin   string // folder of its programs
	dir   string
	runAs *syscall.SysProcAttr // selects an unprivileged user if the test runs as root
}

// NewPostgreSQL runs PostgreSQL until the end of the test. It skips the test if PostgreSQL is not
// installed.
func NewPostgreSQL(t testing.TB) *PostgreSQL {
	t.Helper()
	p := &PostgreSQL{t: t, Database: newDatabase(t)}
	// SIGQUIT is the immediate shutdown, which also stops the child processes.
	p.process.quit = syscall.SIGQUIT
	// Debian installs each version in its own directory, outside PATH.
	found, err := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if path, e := exec.LookPath("postgres"); e == nil {
		found = append(found, path)
	}
	if err != nil || len(found) == 0 {
		t.Skip("NO POSTGRESQL: ITS DATABASE PLUGIN IS NOT TESTED (install the package postgresql)")
	}
	p.bin = filepath.Dir(found[len(found)-1])
	// The server may run as another user, without access to t.TempDir.
	if p.dir, err = os.MkdirTemp("", "postgresql-"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(p.dir) })
	p.dropRoot()
	p.dataDir, p.startCopy = filepath.Join(p.dir, "data"), p.startCopied
	pw := filepath.Join(p.dir, "password")
	if err := os.WriteFile(pw, []byte(p.Password+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	init := p.command("initdb", "--pgdata="+p.dataDir, "--username="+p.Username, "--pwfile="+pw, "--auth=scram-sha-256",
		"--encoding=UTF8", "--no-locale", "--no-sync")
	runToEnd(t, init)
	p.Start()
	return p
}

func (p *PostgreSQL) startCopied(t testing.TB, c *Database) {
	t.Helper()
	if err := os.RemoveAll(filepath.Join(c.dataDir, "postmaster.pid")); err != nil {
		t.Fatal(err)
	}
	copied := &PostgreSQL{Database: c, t: t, bin: p.bin, dir: c.dataDir, runAs: p.runAs}
	copied.Start()
}

// dropRoot selects an unprivileged user if needed, because PostgreSQL refuses to run as root.
func (p *PostgreSQL) dropRoot() {
	p.t.Helper()
	if os.Geteuid() != 0 {
		return
	}
	u, err := user.Lookup("postgres")
	if err != nil {
		u, err = user.Lookup("nobody")
	}
	if err != nil {
		p.t.Fatal(err)
	}
	uid, err := strconv.ParseUint(u.Uid, 10, 32)
	if err != nil {
		p.t.Fatal(err)
	}
	gid, err := strconv.ParseUint(u.Gid, 10, 32)
	if err != nil {
		p.t.Fatal(err)
	}
	if err := os.Chown(p.dir, int(uid), int(gid)); err != nil {
		p.t.Fatal(err)
	}
	p.runAs = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
}

func (p *PostgreSQL) command(name string, args ...string) *exec.Cmd {
	c := exec.Command(filepath.Join(p.bin, name), args...)
	c.Dir, c.SysProcAttr = p.dir, p.runAs
	return c
}

// sslRequest is the SSLRequest message of the PostgreSQL protocol.
const sslRequest = "\x00\x00\x00\x08\x04\xd2\x16\x2f"

// Start starts a stopped server with its existing data, and waits until it accepts logins.
func (p *PostgreSQL) Start() {
	p.t.Helper()
	// The data need not survive a power failure, and fsync would slow the tests down.
	p.start(p.t, sslRequest, p.command("postgres", "-D", p.dataDir, "-p", strconv.Itoa(p.Port), "-c",
		"listen_addresses="+p.Host, "-c", "unix_socket_directories=",
		"-c", "fsync=off", "-c", "shared_buffers=16MB",
		"-c", "wal_keep_size=1GB", "-c", "wal_retrieve_retry_interval=100ms")) // for a replica
	// The server accepts connections before it has finished crash recovery. Each one costs it a process.
	end := time.Now().Add(time.Minute)
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		err := p.withConn(func(context.Context, *pgx.Conn) error { return nil })
		if err == nil {
			return
		}
		if time.Now().After(end) {
			p.t.Fatalf("PostgreSQL does not accept logins: %v", err)
		}
		time.Sleep(pause)
	}
}

// URL returns a connection URL. username and password may be placeholders.
func (p *PostgreSQL) URL(username, password string) string {
	return fmt.Sprintf("postgresql://%s:%s@%s/postgres?sslmode=disable", username, password, p.Addr())
}

// Login opens a connection as a user.
func (p *PostgreSQL) Login(ctx context.Context, username, password string) (*pgx.Conn, error) {
	return pgx.Connect(ctx, p.URL(username, password))
}

// withConn runs f in a session of the superuser.
func (p *PostgreSQL) withConn(f func(context.Context, *pgx.Conn) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := p.Login(ctx, p.Username, p.Password)
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	return f(ctx, c)
}

// Exec runs statements as the superuser.
func (p *PostgreSQL) Exec(sql string) {
	p.t.Helper()
	if err := p.withConn(func(ctx context.Context, c *pgx.Conn) error {
		_, err := c.PgConn().Exec(ctx, sql).ReadAll()
		return err
	}); err != nil {
		p.t.Fatalf("%s: %v", sql, err)
	}
}

// Count runs a query that returns a single number.
func (p *PostgreSQL) Count(sql string, args ...any) (n int) {
	p.t.Helper()
	if err := p.withConn(func(ctx context.Context, c *pgx.Conn) error {
		return c.QueryRow(ctx, sql, args...).Scan(&n)
	}); err != nil {
		p.t.Fatalf("%s: %v", sql, err)
	}
	return n
}

// Roles returns the number of roles whose names start with prefix.
func (p *PostgreSQL) Roles(prefix string) int {
	p.t.Helper()
	return p.Count("SELECT count(*) FROM pg_roles WHERE starts_with(rolname, $1)", prefix)
}

// Gate blocks every session that runs the statement Pass, until Open is called.
type Gate struct {
	Pass string

	p          *PostgreSQL
	lockHolder *pgx.Conn
}

// Gate returns a closed gate.
func (p *PostgreSQL) Gate() *Gate {
	p.t.Helper()
	c, err := p.Login(context.Background(), p.Username, p.Password)
	if err == nil {
		_, err = c.Exec(context.Background(), "SELECT pg_advisory_lock(1)")
	}
	if err != nil {
		p.t.Fatal(err)
	}
	return &Gate{Pass: "SELECT pg_advisory_xact_lock(1)", p: p, lockHolder: c}
}

// Waiting returns the number of blocked sessions.
func (g *Gate) Waiting() int {
	g.p.t.Helper()
	return g.p.Count("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted")
}

// Open unblocks all sessions.
func (g *Gate) Open() {
	g.p.t.Helper()
	if err := g.lockHolder.Close(context.Background()); err != nil { // releases the advisory lock
		g.p.t.Fatal(err)
	}
}
