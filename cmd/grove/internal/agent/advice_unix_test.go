//go:build unix

package agent

import (
	"crypto/tls"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/process"
)

const tokenLogin = `auto_auth {
  method "token_file" { config { token_file_path = "in" } }
  sink "file" { config { path = "out", OPTIONS } }
}
`

// newAgent returns an agent that has read some files and has not started, and its log.
func newAgent(t *testing.T, o Options, files map[string]string) (*agent, *cmdtest.Buffer) {
	t.Helper()
	o.ConfigPaths = []string{cmdtest.WriteFiles(t, files)}
	s, err := loadSettings(cmdtest.Env(nil), o)
	if err != nil {
		t.Fatal(err)
	}
	log := &cmdtest.Buffer{}
	return &agent{settings: s, log: hclog.New(&hclog.LoggerOptions{Output: log})}, log
}

func loginWith(sinkOptions string) map[string]string {
	return map[string]string{"0.hcl": strings.Replace(tokenLogin, "OPTIONS", sinkOptions, 1)}
}

// wantLine checks that a log has exactly one line and that it has a text, or no line if want is empty.
func wantLine(t *testing.T, log, want string) {
	t.Helper()
	if strings.Count(log, "\n") != min(len(want), 1) || !strings.Contains(log, want) {
		t.Errorf("got the log %q, want %q", log, want)
	}
}

func TestSinkWarnsOfLostAccess(t *testing.T) {
	for name, test := range map[string]struct {
		options  string
		umask    int
		earlier  fs.FileMode // 0: no file
		uid, gid int         // of that file; 0: the agent's
		want     string
	}{
		"a new file":                     {umask: 0o022},
		"its own file":                   {umask: 0o022, earlier: 0o640},
		"another user's file":            {umask: 0o022, earlier: 0o600, uid: 4711, want: "owner = 4711"},
		"an owner":                       {options: "owner = 4712", umask: 0o022, earlier: 0o600, uid: 4711},
		"another group's file":           {umask: 0o022, earlier: 0o640, gid: 4711, want: "group = 4711"},
		"a group without rights":         {options: `mode = "0600"`, umask: 0o022, earlier: 0o600, gid: 4711},
		"a mode that the umask allows":   {options: `mode = "0644"`, umask: 0o022},
		"a mode that equals the default": {options: `mode = "0640"`, umask: 0o077, want: "umask 0027"},
		"a mode for writers":             {options: `mode = "0660"`, umask: 0o022, want: "UMask=0007"},
		"the default mode":               {umask: 0o077},
		"an earlier file for the group":  {umask: 0o077, earlier: 0o640, want: "umask 0027"},
	} {
		t.Run(name, func(t *testing.T) {
			a, log := newAgent(t, Options{}, loginWith(test.options))
			sink := a.Sinks[0]
			sink.Path = filepath.Join(t.TempDir(), "token")
			if test.earlier != 0 {
				cmdtest.WriteFile(t, sink.Path, "earlier")
				os.Chmod(sink.Path, test.earlier)
			}
			if test.uid+test.gid != 0 && os.Chown(sink.Path, test.uid, test.gid) != nil {
				t.Skip("NOT ROOT: the owners of files are not tested")
			}
			defer syscall.Umask(syscall.Umask(test.umask))
			for _, isFirst := range []bool{true, false} {
				if err := a.writeSink(sink, "token", isFirst); err != nil {
					t.Fatal(err)
				}
			}
			wantLine(t, log.String(), test.want)
		})
	}
}

func TestDisputedExitNamesTheFlag(t *testing.T) {
	for _, test := range []struct {
		first, second string
		flag          *bool
		want          int
	}{
		{"true", "false", nil, 1}, {"true", "false", new(false), 0}, {"false", "true", nil, 0}, {"false", "false", nil, 0},
	} {
		files := loginWith("")
		files["1.hcl"], files["2.hcl"] = "exit_after_auth = "+test.first, "exit_after_auth = "+test.second
		a, _ := newAgent(t, Options{ExitAfterAuth: test.flag}, files)
		if got := strings.Count(strings.Join(a.Warnings, "\n"), "-exit-after-auth=false"); got != test.want {
			t.Errorf("%+v: got %q", test, a.Warnings)
		}
	}
}

func TestKilledCommandNamesTheSignal(t *testing.T) {
	for _, signal := range []os.Signal{nil, syscall.SIGTERM} {
		a, log := newAgent(t, Options{}, loginWith(""))
		a.runCommand(t.Context(), &config.Command{Args: []string{"sleep", "600"}, Timeout: time.Nanosecond, KillSignal: signal})
		if got := strings.Contains(log.String(), `kill_signal = "SIGINT"`); got != (signal == nil) {
			t.Errorf("with the signal %v: got the log %q", signal, log)
		}
	}
}

func TestUnusablePersistentCacheNamesTheOption(t *testing.T) {
	files := loginWith("")
	files["1.hcl"] = `cache { persist "kubernetes" { path = "none", service_account_token_file = "none", exit_on_err = true } }`
	o := Options{
		ConfigPaths: []string{cmdtest.WriteFiles(t, files)}, Address: "unix://" + filepath.Join(t.TempDir(), "none"),
		LoadTLS: noTLS,
	}
	if err := Run(t.Context(), cmdtest.Env(nil), o); err == nil || !strings.Contains(err.Error(), "exit_on_err = false") {
		t.Errorf("got %v, want an error that names exit_on_err", err)
	}
}

func TestLinkOfAnotherUserNamesTheCommand(t *testing.T) {
	dir := t.TempDir()
	link := filepath.Join(dir, "link")
	if os.Symlink("target", link) != nil || os.Lchown(link, 4711, 4711) != nil {
		t.Skip("NOT ROOT: the owners of files are not tested")
	}
	files := loginWith("")
	files["1.hcl"] = `pid_file = "` + link + `", log_file = "` + link + `"`
	env, log := cmdtest.Env(nil), &cmdtest.Buffer{}
	env.Stderr = log
	files["2.hcl"] = "telemetry {}" // its warning is a line for the log file
	o := Options{ConfigPaths: []string{cmdtest.WriteFiles(t, files)}, Address: "unix://" + dir + "/none", LoadTLS: noTLS}
	err := Run(t.Context(), env, o)
	if want := "chown -h"; err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(log.String(), want) {
		t.Errorf("got %v and the log %q, want %q in both", err, log, want)
	}
}

func noTLS(*process.Env) (*tls.Config, error) { return &tls.Config{}, nil }

func TestKeptCertificateWarnsOfANewOne(t *testing.T) {
	a, log := newAgent(t, Options{}, loginWith(""))
	var present byte
	load := keepFirstTLS(func() (*tls.Config, error) {
		return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{{present}}}}}, nil
	}, a.log)
	for i, want := range []string{"", "", "reload = true", "reload = true"} {
		present = byte(i / 2)
		if got, err := load(); err != nil || got.Certificates[0].Certificate[0][0] != 0 {
			t.Errorf("got %v, %v, want the first certificate", got, err)
		}
		wantLine(t, log.String(), want)
	}
}

func TestOnlyTheWildcardOfIPv4GetsAdvice(t *testing.T) {
	for address, want := range map[string]string{"0.0.0.0:8100": `"[::]:8100"`, "127.0.0.1:8100": "", "[::]:8100": "", ":8100": ""} {
		got := ipv6Advice(config.Listener{Network: "tcp", Address: address})
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
}
