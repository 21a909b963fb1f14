package cli

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestImportedKeyHasUsageAndAuditRecords(t *testing.T) {
	t.Parallel()
	const key = "sk_live_4eC39HqLyjWD"
	s, dir := startDevServer(t, "-dev-root-token-id=root"), t.TempDir()
	vars := map[string]string{"GROVE_ADDR": s.addrs[0], "GROVE_TOKEN": "root"}
	want := func(code int, pattern, stdin string, args ...string) string {
		t.Helper()
		r := runCLI(t.Context(), vars, stdin, args...)
		if all := r.out + r.errOut; r.code != code || !regexp.MustCompile("(?s)"+pattern).MatchString(all) || strings.Contains(all, key) {
			t.Fatalf("%q: exit code %d and %q, want %d and %q without the key", args, r.code, all, code, pattern)
		}
		return r.out
	}
	eventually(t, "the role is written", func() bool {
		return runCLI(t.Context(), vars, "", "write", "auth/token/roles/keys", "allowed_policies=default", "orphan=true", "track_usage=on").code == 0
	})
	trail, report := filepath.Join(dir, "audit.log"), filepath.Join(dir, "report.csv")
	mustRunWith(t, vars, "audit", "enable", "file", "file_path="+trail)

	file := fmt.Sprintf("Hash;Name;ID\n%x;a;1\nabc;b;2\n%[1]x;c;3\n", sha256.Sum256([]byte(key)))
	want(2, `new +1 +would be imported.*Ignored columns: ID.*line 3: the hash has 3 characters.*line 4: line 2 has the same key`, file, "token", "import", "-role=keys", "-dry-run", "-")
	want(2, `new +1 +imported.*Keys without an expiry: 1`, file, "token", "import", "-role=keys", "-report="+report, "-")
	want(1, `file exists`, file, "token", "import", "-role=keys", "-report="+report, "-")
	want(0, `"existing": 1`, "key\n"+key, "token", "import", "-role=keys", "-format=json", "-")
	want(2, `unknown role`, "key\n"+key, "token", "import", "-role=other", "-")
	accessor := regexp.MustCompile(`2,new,(\w+),`).FindStringSubmatch(cmdtest.ReadFile(t, report))[1]

	mustRun(t, s.addrs[0], key, "token", "lookup")
	want(0, `accessor +`+accessor+`.*allowed +[01]`, "", "token", "usage", accessor)
	want(2, `does not track its usage`, "", "token", "usage")
	want(1, `Want an accessor`, "", "token", "usage", key)

	want(0, `named +127.0.0.1 +update sys/grove/key-import/keys +ok.*caller +127.0.0.1 +read auth/token/lookup-self +ok`, "", "audit", "who", accessor, trail)
	want(0, `"relation": "caller"`, cmdtest.ReadFile(t, trail), "audit", "who", "-format=json", "-device=file", accessor, "-")
	want(2, `has no audit records.*No record names`, "text\n", "audit", "who", "-offline", accessor, "-")
}
