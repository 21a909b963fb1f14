package run

import (
	"slices"
	"strings"
	"testing"
)

func TestParseVariablesNamesTheMistake(t *testing.T) {
	for texts, want := range map[string]string{
		"": "want NAME=", "A": "want NAME=", "A=p": "want NAME=", "A=#f": "want NAME=", "A=p#": "want NAME=",
		"=p#f": "only letters", "1A=p#f": "only letters", "A-B=p#f": "only letters", "A\n=p#f": "only letters",
		"BAO_TOKEN=p#f": "the command's token", "A=p#f A=q#g": "twice", "A=p/#f": "slash",
	} {
		if _, err := ParseVariables(strings.Split(texts, " ")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", texts, err, want)
		}
	}
}

func FuzzParseVariables(f *testing.F) {
	f.Add("A=secret/c#/a=b#key")
	f.Fuzz(func(t *testing.T, text string) {
		variables, _ := ParseVariables([]string{text})
		for _, v := range variables {
			if v.Name+"="+v.Path+"#"+v.Field != text || v.Path == "" || v.Field == "" || strings.Contains(v.Field, "#") {
				t.Errorf("got %+v for %q", v, text)
			}
		}
	})
}

func TestRevealsToken(t *testing.T) {
	const long = "s.0123456789abcdefghijklmn"
	for _, c := range []struct {
		name, value, token string
		want               bool
	}{
		{"URL", "https://x/?token=" + long + "&a", long, true},
		{"USER", long, long, true},
		{"COPY", "root\n", "root", true},
		{"HEADER", "Bearer root", "root", true},
		{"PATH", "/opt/dev/bin", "dev", false},
		{"USER", "root", "root", false},
		{"EMPTY", "", "", false},
	} {
		if got := revealsToken(c.name, c.value, c.token); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestFieldsSetOnlyData(t *testing.T) {
	for prefix, c := range map[string]struct{ allowed, refused string }{
		"": {
			`user username password host port database key db_host DB_PASSWORD API_KEY DATABASE_URL REDIS_URL PGPASSWORD
			NPM_TOKEN AWS_SECRET_ACCESS_KEY AWS_REGION aws_region`,
			`PATH HOME USER IFS ENV PS4 SHELLOPTS BASH_ENV LD_PRELOAD LD_TOKEN DYLD_INSERT_LIBRARIES GCONV_PATH VAULT_TOKEN
			VAULT_ADDR BAO_NAMESPACE GROVE_CLIENT_KEY http_proxy HTTPS_PROXY no_proxy PROXY_URL NODE_OPTIONS PYTHONPATH PERL5OPT
			_JAVA_OPTIONS GIT_ASKPASS GIT_SSH_COMMAND SSL_CERT_FILE GH_HOST DOCKER_HOST AWS_ENDPOINT_URL KUBECONFIG
			npm_config_script_shell yarn_path R_PROFILE_USER PGOPTIONS GOFLAGS EDITOR HOOK_OF_A_FUTURE_TOOL
			path cdpath fish_user_paths rvm_path logging_config java_options docker_host BAZELISK_BASE_URL CONTAINER_HOST
			GCE_METADATA_HOST PDM_PYPI_URL PLAYWRIGHT_DOWNLOAD_HOST KUBERNETES_SERVICE_HOST DEBUGINFOD_URL`,
		},
		"APP_":    {"APP_PATH APP_ANYTHING APP_mirror_url", ""},
		"TF_VAR_": {"TF_VAR_size", ""},
		"LD_":     {"", "LD_PRELOAD"},
		"NODE_":   {"NODE_AUTH_TOKEN", "NODE_OPTIONS"},
		"HTTP_":   {"", "HTTP_PROXY"},
		"P":       {"", "PATH"},
		"_":       {"", "_RUBYOPT"},
	} {
		for _, name := range strings.Fields(c.allowed) {
			if err := checkFieldName(name, prefix); err != nil {
				t.Errorf("%s with the prefix %q: got %v, want no error", name, prefix, err)
			}
		}
		for _, name := range strings.Fields(c.refused) {
			if checkFieldName(name, prefix) == nil {
				t.Errorf("%s with the prefix %q: got no error", name, prefix)
			}
		}
	}
}

func TestWholeSecretRefusesWhatItCannotSet(t *testing.T) {
	for want, secret := range map[string]fields{
		"has no fields":         {},
		"no name of a variable": {"a=b": "hunter2"},
		"is null":               {"key": nil},
		"sets too":              {"api-key": "hunter2", "api.key": "hunter2"},
		"has already":           {"old_key": "hunter2"},
		"not known to be":       {"path": "hunter2"},
	} {
		err := newVariableSet([]string{"OLD_KEY=x"}, true).addWhole(WholeSecret{Path: "p"}, Location{}, secret)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%v: got %v, want an error with %q and without the value", secret, err, want)
		}
	}
}

func TestWholeSecretGivesOnlyAdviceThatWorks(t *testing.T) {
	const prefix, name, upper, fill = "-env-all=APP_=", "-env=NAME=", "-env-upper", "a value, or remove"
	for _, c := range []struct {
		prefix string
		secret fields
		want   []string
	}{
		{"", fields{"LD_PRELOAD": "x"}, []string{prefix, name}},
		{"", fields{"proxy_password": "x"}, []string{name}},
		{"APP_", fields{"proxy_password": "x"}, []string{name}},
		{"", fields{"key": nil}, []string{fill}},
		{"", fields{"key": nil, "PATH": "x"}, []string{name, fill}},
		{"", fields{"api-key": "x"}, []string{upper, name}},
		{"", fields{"api key": "x"}, []string{name}},
	} {
		err := newVariableSet(nil, false).addWhole(WholeSecret{Prefix: c.prefix, Path: "p"}, Location{}, c.secret)
		for _, advice := range []string{prefix, name, upper, fill} {
			if want := slices.Contains(c.want, advice); err == nil || strings.Contains(err.Error(), advice) != want {
				t.Errorf("%v: got %v, want the advice %q: %t", c.secret, err, advice, want)
			}
		}
	}
}
