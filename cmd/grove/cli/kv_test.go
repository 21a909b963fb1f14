package cli

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// TestKVLayout compares the output with the layout of Vault's CLI, which scripts parse.
func TestKVLayout(t *testing.T) {
	t.Parallel()
	const version = `{"created_time":"2026-01-02T03:04:05Z","destroyed":false}`
	mux := http.NewServeMux()
	for pattern, data := range map[string]string{
		"/v1/sys/internal/ui/mounts/secret/": `{"path":"secret/","options":{"version":"2"}}`,
		"/v1/sys/internal/ui/mounts/old/":    `{"path":"old/","options":null}`,
		"GET /v1/secret/data/db":             `{"data":{"password":"a b","port":5432},"metadata":` + version + `}`,
		"PUT /v1/secret/data/db":             version,
		"GET /v1/secret/metadata/db":         `{"cas_required":false,"versions":{"10":{"destroyed":false},"9":{"destroyed":true}}}`,
		"GET /v1/old/db":                     `{"id":123456789012345678901234567890}`,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) {
			w.Write([]byte(`{"request_id":"1","lease_duration":60,"data":` + data + `}`))
		})
	}
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	const written = `= Secret Path =
secret/data/db

====== Metadata ======
Key             Value
---             -----
created_time    2026-01-02T03:04:05Z
destroyed       false
`
	for args, want := range map[string]string{
		"kv put secret/db a=b": written,
		"kv get secret/db": written + `
====== Data ======
Key         Value
---         -----
password    a b
port        5432
`,
		"kv get old/db": `=== Data ===
Key    Value
---    -----
id     123456789012345678901234567890
`,
		"kv metadata get secret/db": `== Metadata Path ==
secret/metadata/db

====== Metadata ======
Key             Value
---             -----
cas_required    false

==== Version 9 ====
Key          Value
---          -----
destroyed    true

=== Version 10 ===
Key          Value
---          -----
destroyed    false
`,
		"kv get -format=yaml -field=data old/db": "id: 123456789012345678901234567890\n",
	} {
		if r := runAt(t, server.URL, strings.Fields(args)...); r.code != 0 || r.out != want {
			t.Errorf("grove %s: code %d, %s\ngot:\n%s\nwant:\n%s", args, r.code, r.errOut, r.out, want)
		}
	}
}

// kvStep is a command with its expected result.
type kvStep struct {
	args, stdin string
	code        int
	// want is a part of the output, or of the error if the code is not 0. With a leading "=", it is
	// all of the output.
	want string
}

func runKVSteps(t *testing.T, addr, token string, steps []kvStep) {
	t.Helper()
	for _, step := range steps {
		r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": addr, "VAULT_TOKEN": token}, step.stdin, strings.Fields(step.args)...)
		got := r.out
		if step.code != 0 {
			got = r.errOut
		}
		whole, exact := strings.CutPrefix(step.want, "=")
		if r.code != step.code || exact && got != whole || !strings.Contains(got, whole) {
			t.Errorf("grove %s: got %+v, want code %d and %q", step.args, r, step.code, step.want)
		}
	}
}

func TestKVCommands(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	const pem = "\ufeffline 1\r\nline 2\n"
	dir := cmdtest.WriteFiles(t, map[string]string{"pem": pem, "binary": "\xff\x00", "json": "\ufeff" + `{"n": 9007199254740993}` + "\r\n"})
	file := func(name string) string { return "@" + filepath.Join(dir, name) }
	for name, steps := range map[string][]kvStep{
		"values stay exact": {
			{"kv put secret/exact password=" + file("pem") + " token=- " + file("json"), "t\n", 0, "secret/data/exact"},
			{"kv patch -method=rw secret/exact more=1", "", 0, "version"},
			{"kv get -field=password secret/exact", "", 0, "=" + pem},
			{"kv get -field=token -mount=secret exact", "", 0, "=t\n"},
			{"kv get -field=n secret/exact", "", 0, "=9007199254740993"},
			{"kv get -format=json secret/exact", "", 0, `"n": 9007199254740993`},
			{"kv get -field=missing secret/exact", "", 1, "not present in secret"},
			{"kv put secret/exact a=" + file("binary"), "", 1, "base64"},
			{"kv put secret/exact a=- b=-", "", 1, "nly one argument"},
			{"kv put secret/exact", "", 1, "Must supply data"},
		},
		"versions": {
			{"kv get secret/v", "", 2, "No value found at secret/data/v"},
			{"kv put -cas=0 -field=version secret/v a=1 b=1", "", 0, "=1"},
			{"kv put -cas=0 secret/v a=1", "", 2, "check-and-set"},
			{"kv patch -remove-data=b -field=version secret/v a=2", "", 0, "=2"},
			{"kv patch -method=rw -cas=1 secret/v a=3", "", 2, "did not match"},
			{"kv get -field=data secret/v", "", 0, "=map[a:2]"},
			{"kv delete secret/v", "", 0, "=Success! Data deleted (if it existed) at: secret/data/v\n"},
			{"kv get secret/v", "", 0, "deletion_time"},
			{"read secret/data/v", "", 0, "deletion_time"},
			{"kv get -field=a secret/v", "", 2, "No data found"},
			{"kv rollback -version=2 secret/v", "", 2, "has been deleted"},
			{"kv rollback -version=1 -field=version secret/v", "", 0, "=3"},
			{"kv get -field=b secret/v", "", 0, "=1"},
			{"kv undelete -mount=secret -versions=2 v", "", 0, "secret/undelete/v"},
			{"kv get -version=2 -field=a secret/v", "", 0, "=2"},
			{"kv delete -versions= secret/v", "", 1, "is no version"},
			{"kv destroy secret/v", "", 1, "No versions provided"},
			{"kv destroy -versions=1,2 secret/v", "", 0, "secret/destroy/v"},
			{"kv rollback -version=1 secret/v", "", 2, "has been destroyed"},
			{"kv wait -after-version=2 -field=a secret/v", "", 0, "=1"},
			{"kv metadata delete secret/v", "", 0, "secret/metadata/v"},
			{"kv wait -after-version=3 secret/v", "", 2, "No value found"},
		},
		"metadata": {
			{"kv metadata put -max-versions=3 -cas-required -delete-version-after=2d -custom-metadata=a=1,2 -custom-metadata=b=2 secret/m", "", 0, "Success!"},
			{"kv metadata patch -remove-custom-metadata=b -custom-metadata=c=3 secret/m", "", 0, "Success!"},
			{"kv metadata get -field=custom_metadata secret/m", "", 0, "=map[a:1,2 c:3]"},
			{"kv metadata get -field=delete_version_after secret/m", "", 0, "=48h0m0s"},
			{"patch secret/metadata/m max_versions=4", "", 0, "Success!"},
			{"kv metadata get -field=max_versions secret/m", "", 0, "=4"},
			{"kv put secret/m a=1", "", 2, "check-and-set"},
		},
		"version 1": {
			{"secrets enable -path=team/old kv", "", 0, "team/old/"},
			{"kv put team/old/x a=1", "", 0, "=Success! Data written to: team/old/x\n"},
			{"kv put -format=json team/old/y a=1", "", 0, "="},
			{"kv delete -versions=1 team/old/y", "", 1, "nothing was deleted"},
			{"kv delete team/old/y", "", 0, "at: team/old/y"},
			{"kv list -mount=team/old", "", 0, "=Keys\n----\nx\n"},
			{"kv patch team/old/x a=2", "", 2, "must be version 2"},
			{"kv put -cas=0 team/old/x a=9", "", 1, "omit -cas"},
			{"kv undelete -versions=1 team/old/x", "", 1, "Undelete not supported on KV Version 1"},
			{"kv metadata get team/old/x", "", 1, "Metadata not supported on KV Version 1"},
			{"kv enable-versioning team/old", "", 0, "Tuned the secrets engine at: team/old/"},
			{"kv get -version=1 team/old/x", "", 0, "team/old/data/x"},
			{"secrets enable -version=2 -path=new kv", "", 0, "new/"},
			{"kv put new/x a=1", "", 0, "new/data/x"},
		},
		"folders": {
			{"kv put secret/f/a a=1", "", 0, ""},
			{"kv put secret/f/deep/b a=1", "", 0, ""},
			{"kv list secret/f", "", 0, "=Keys\n----\na\ndeep/\n"},
			{"kv put secret/f a=1", "", 0, ""},
			{"kv delete secret/f/", "", 1, "is a folder"},
			{"kv destroy -versions=1 secret/f/", "", 1, "is a folder"},
			{"kv metadata delete secret/f/", "", 1, "is a folder"},
			{"kv get -field=a secret/f", "", 0, "=1"},
			{"kv put secret/ a=1", "", 2, "is a mount"},
			{"kv move secret/f/deep secret/g", "", 2, "add -recursive"},
			{"kv move -r -expect=-2 secret/f secret/g", "", 1, "want the number"},
			{"kv move secret/f/ secret/g/", "", 1, "add -recursive"},
			{"kv move -r -dry-run secret/f secret/g", "", 0, "deep/b\n\nDry run: would move 2 secrets with 2 versions from secret/f/ to secret/g/"},
			{"kv move -r -expect=1 secret/f secret/g", "", 2, "Code: 409"},
			{"kv move -recursive -mount=secret f g", "", 0, "Moved 2 secrets"},
			{"kv list secret/f", "", 2, "No value found at secret/metadata/f"},
			{"kv copy secret/g/a secret/g/c", "", 0, "Copied 1 secret "},
			{"kv scan secret/g", "", 0, "=Keys\n----\na\nc\ndeep/b\n"},
			{"kv erase -r secret/g", "", 1, "add -yes"},
			{"kv erase -r -yes secret/g/..", "", 1, "is not allowed"},
			{"kv erase -r -yes -field=secrets secret/g", "", 0, "=3"},
		},
		"common flags": {
			{"kv put -output-curl-string secret/curl a=1", "", 0, "/v1/secret/data/curl'"},
			{"kv get secret/curl", "", 2, "No value found"},
			{"kv put secret/wrapped a=1", "", 0, ""},
			{"kv get -wrap-ttl=1m -field=wrapping_token_creation_path secret/wrapped", "", 0, "=secret/data/wrapped"},
			{"kv get nowhere/x", "", 2, "Code: 403"},
		},
	} {
		t.Run(name, func(t *testing.T) { runKVSteps(t, s.addrs[0], s.root, steps) })
	}
	t.Run("patch without the capability", func(t *testing.T) {
		runKVSteps(t, s.addrs[0], s.root, []kvStep{{"policy write rw -", `path "secret/data/p" { capabilities = ["create", "read", "update"] }`, 0, ""}})
		runKVSteps(t, s.addrs[0], mustRun(t, s.addrs[0], s.root, "token", "create", "-policy=rw", "-field=token"), []kvStep{
			{"kv put secret/p a=1 b=1", "", 0, ""},
			{"kv patch -method=patch secret/p a=2", "", 2, "Code: 403"},
			{"kv patch -remove-data=b secret/p a=2", "", 0, "version"},
			{"kv get -field=data secret/p", "", 0, "=map[a:2]"},
		})
	})
}

// TestKVWaitRepeats checks that a wait goes on when the server answers with the known version.
func TestKVWaitRepeats(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, func(n int, w http.ResponseWriter) {
		switch n {
		case 1:
			w.Write([]byte(`{"data":{"path":"secret/","options":{"version":"2"}}}`))
		case 2, 3:
			w.Write([]byte(`{"data":{"data":{"a":"old"},"metadata":{"version":4}}}`))
		default:
			w.Write([]byte(`{"data":{"data":{"a":"new"},"metadata":{"version":5}}}`))
		}
	})
	r := runAt(t, f.URL, "kv", "wait", "-field=a", "secret/db")
	if last, n := f.requests(); r.out != "new" || n != 4 || last.uri != "/v1/secret/data/db?after_version=4&wait=30s" {
		t.Errorf("got %+v after %d requests, the last %+v; want the new value after 4", r, n, last)
	}
}

func TestKVWaitOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, func(n int, w http.ResponseWriter) {
		switch n {
		case 1:
			w.Write([]byte(`{"data":{"path":"secret/","options":{"version":"2"}}}`))
		case 2:
			w.WriteHeader(http.StatusBadGateway)
		default:
			w.Write([]byte(`{"data":{"data":{"a":"new"},"metadata":{"version":5}}}`))
		}
	})
	if r := runAt(t, f.URL, "kv", "wait", "-after-version=4", "-field=a", "secret/db"); r.out != "new" || !strings.Contains(r.errOut, "interrupted") {
		t.Errorf("got %+v, want a warning and the new value", r)
	}
}

func TestFinalSpaceIsPartOfTheName(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, func(_ int, w http.ResponseWriter) {
		w.Write([]byte(`{"data":{"path":"secret/","options":{"version":"2"}}}`))
	})
	for _, tc := range []struct {
		args []string
		want string
	}{
		{[]string{"kv", "metadata", "delete", "secret/db "}, "/v1/secret/metadata/db%20"},
		{[]string{"kv", "metadata", "delete", "-mount=secret", " db"}, "/v1/secret/metadata/%20db"},
		{[]string{"kv", "delete", " secret/db\r\n"}, "/v1/secret/data/db"},
		{[]string{"delete", "secret/metadata/db "}, "/v1/secret/metadata/db%20"},
		{[]string{"delete", "identity/entity/name/bob "}, "/v1/identity/entity/name/bob%20"},
		{[]string{"delete", "sys/mounts/team "}, "/v1/sys/mounts/team%20"},
		{[]string{"delete", "auth/userpass/users/bob "}, "/v1/auth/userpass/users/bob"},
		{[]string{"secrets", "disable", "team "}, "/v1/sys/mounts/team%20"},
		{[]string{"secrets", "disable", "team/ \r\n"}, "/v1/sys/mounts/team"},
		{[]string{"secrets", "tune", "-description=x", "team "}, "/v1/sys/mounts/team%20/tune"},
		{[]string{"auth", "disable", " ci"}, "/v1/sys/auth/%20ci"},
		{[]string{"token", "revoke", "-mode=path", "auth/ci "}, "/v1/sys/leases/revoke-prefix/auth/ci%20"},
		{[]string{"audit", "disable", "file "}, "/v1/sys/audit/file%20"},
		{[]string{"kv", "enable-versioning", "team "}, "/v1/sys/mounts/team%20/tune"},
	} {
		r := runAt(t, f.URL, tc.args...)
		if last, _ := f.requests(); last.uri != tc.want {
			t.Errorf("grove %q: got %+v and a request for %s, want one for %s", tc.args, r, last.uri, tc.want)
		}
	}
}
