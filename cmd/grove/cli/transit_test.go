package cli

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
)

func TestTransitCommandsCheckTheirTargetAndItsResponse(t *testing.T) {
	t.Parallel()
	const transit, kv = `{"path":"transit/","type":"transit"}`, `{"path":"transit/","type":"kv"}`
	for _, tc := range []struct {
		command, mount, want string
		requests             int
	}{
		{"encrypt k secret", kv, `of the type "kv"`, 1},
		{"decrypt k vault:v1:AAAA", kv, `of the type "kv"`, 1},
		{"rewrap k vault:v1:AAAA", kv, `of the type "kv"`, 1},
		{"import transit/keys/k AAAA", kv, `of the type "kv"`, 1},
		{"encrypt -mount=transit/keys k secret", transit, "not the path of a transit engine", 1},
		{"encrypt ../keys/zz secret", transit, "not the name of a key", 0},
		{"import-version transit/keys/k/.. AAAA", transit, "not the name of a key", 0},
		{"rewrap k grove:envelope:vault:v1:AAAA", transit, "damaged or incomplete", 0},
		{"encrypt k secret", transit, "has no ciphertext", 2},
		{"rewrap k vault:v1:AAAA", transit, "has no ciphertext", 2},
		{"decrypt k vault:v1:AAAA", transit, "has no plaintext", 2},
	} {
		server := newFakeServer(t, func(_ int, w http.ResponseWriter) { io.WriteString(w, `{"data":`+tc.mount+`}`) })
		r := runAt(t, server.URL, strings.Fields("transit "+tc.command)...)
		if _, n := server.requests(); r.code == 0 || r.out != "" || !strings.Contains(r.errOut, tc.want) || n != tc.requests {
			t.Errorf("%s: got %+v after %d requests, want the error %q after %d", tc.command, r, n, tc.want, tc.requests)
		}
	}
}

func TestCiphertextsAreNeverWrapped(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	mustRun(t, s.addrs[0], s.root, "secrets", "enable", "transit")
	text := "hello"
	for _, command := range []string{"encrypt", "rewrap"} {
		text = mustRun(t, s.addrs[0], s.root, "transit", command, "-wrap-ttl=1m", "k", text)
		if !strings.HasPrefix(text, "vault:v1:") {
			t.Fatalf("%s printed %q, want a ciphertext", command, text)
		}
	}
}

func TestOnlyAForeignRestoreWarnsOfLostTransitKeys(t *testing.T) {
	t.Parallel()
	own, other := startDevServer(t), startDevServer(t)
	file := filepath.Join(t.TempDir(), "backup.snap")
	mustRun(t, own.addrs[0], own.root, "operator", "raft", "snapshot", "save", file)
	for _, s := range []struct {
		addr, root string
		warns      bool
	}{{own.addrs[0], own.root, false}, {other.addrs[0], other.root, true}} {
		mustRun(t, s.addr, s.root, "secrets", "enable", "transit")
		mustRun(t, s.addr, s.root, "transit", "encrypt", "k", "hello")
		out := mustRun(t, s.addr, s.root, "operator", "raft", "snapshot", "restore", "-force", "-dry-run", "-format=json", file)
		if got := strings.Contains(out, "CIPHERTEXTS BECOME UNREADABLE"); got != s.warns {
			t.Errorf("got the warning: %t, want %t, in:\n%s", got, s.warns, out)
		}
	}
}

func TestKeyInHexIsNotTakenForBase64(t *testing.T) {
	digits := strings.Repeat("0a1B", 8)
	for _, text := range []string{digits + digits + "\n", digits + "\r\n" + digits, "0x" + digits + "ff", strings.Repeat("0a:", 32)} {
		if _, err := decodeKeyMaterial(text); err == nil || !strings.Contains(err.Error(), "in hex") {
			t.Errorf("%q: got %v, want an error that names hex", text, err)
		}
	}
	if key, err := decodeKeyMaterial(strings.Repeat("A", 43) + "=\n"); len(key) != 32 {
		t.Errorf("got %x, %v, want 32 bytes", key, err)
	}
}
