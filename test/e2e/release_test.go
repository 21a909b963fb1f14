package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/poll"
)

var (
	policyRule = regexp.MustCompile(`(?m)^path "`)
	agentBlock = regexp.MustCompile(`(?m)^(api_proxy|auto_auth|cache|env_template|exec|template|template_config|vault) `)
)

// TestSampleFilesOfRelease wants each sample file of an earlier release accepted without a warning.
func TestSampleFilesOfRelease(t *testing.T) {
	needRelease(t)
	t.Parallel()
	e2etest.NeedPrograms(t, "openssl")
	c := start(t, 1)
	credentials := c.NewPage()
	credentials.RunScript(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -keyout key -out certificate \
  -subj /CN=grove -addext subjectAltName=IP:127.0.0.1
openssl rand -hex 32 >secret
`)
	for _, sample := range findSampleFiles(t) {
		t.Run(sample.source, func(t *testing.T) {
			t.Parallel()
			p := (&e2etest.Driver{Cluster: c.Cluster, T: t}).NewPage()
			trial := &sampleTrial{Page: p, source: sample.source, credentials: credentials.Dir}
			switch {
			case policyRule.MatchString(sample.text):
				trial.check(sample.text, "grove policy write sample", func(text string) string { return text })
			case agentBlock.MatchString(sample.text):
				trial.runAgent(sample.text)
			default:
				trial.runServer(sample.text)
			}
		})
	}
}

// TestNothingOfReleaseIsLeftOut finds the guides that no test would run, and the differences that none would check.
func TestNothingOfReleaseIsLeftOut(t *testing.T) {
	needRelease(t)
	for _, name := range releaseFiles(t) {
		if e2etest.LostGuide(name) {
			t.Errorf("%s has commands in the release and none today, so no test runs them", name)
		}
	}
	for _, d := range e2etest.Differences() {
		if !slices.Contains(releaseFiles(t), d.File) || !strings.Contains(e2etest.ReadManual(t, d.File), d.Old) {
			t.Errorf("a difference names %q in %s, which the release does not have", d.Old, d.File)
		}
		if d.Message == "" || d.Reason == "" {
			t.Errorf("the difference %q in %s lacks its message or its reason", d.Old, d.File)
		}
	}
}

func needRelease(t *testing.T) {
	if e2etest.ReleaseFolder() == "" {
		t.Skip("no earlier release is named: run scripts/upgrade")
	}
}

// sampleTrial tries one sample file in its own folder.
type sampleTrial struct {
	*e2etest.Page
	source      string
	credentials string // the folder with the files certificate, key and secret
}

var (
	// warningLine matches a warning of a command, one in a list from the server, and one in a log.
	warningLine = regexp.MustCompile(`(?m)^(Warning:|  \* |.*\[WARN\])`)
	// releasedWarning matches the warnings that the sample files have also caused in their own releases.
	releasedWarning = regexp.MustCompile(`.*unauthenticated_metrics_access lets everyone.*|\* The rule for \S+ can amount to root.*`)
)

// check gives the completed text to a command as its last argument, and wants neither an error nor a warning. A text
// with a listed difference must first cause its message. check returns the content of the accepted file.
func (s *sampleTrial) check(text, command string, complete func(string) string) string {
	run := func() (output string, accepted bool) {
		s.WriteFile("sample.hcl", complete(text))
		out, err := s.Shell(s.T.Context(), command+" sample.hcl").CombinedOutput()
		return string(out), err == nil && !warningLine.Match(releasedWarning.ReplaceAll(out, nil))
	}
	for _, d := range e2etest.Differences() {
		if d.File != s.source || !strings.Contains(text, d.Old) {
			continue
		}
		if output, accepted := run(); accepted || !strings.Contains(output, d.Message) {
			s.T.Errorf("the listed difference no longer occurs: got %q, want a complaint with %q", output, d.Message)
		}
		text = strings.Replace(text, d.Old, d.New, 1)
	}
	output, accepted := run()
	if strings.Contains(output, "-tags cloud") {
		s.T.Skip("this file needs a binary with the tag cloud")
	}
	if !accepted {
		s.T.Fatalf("%s: got\n%s\nwant no error and no warning for\n%s", command, output, complete(text))
	}
	return complete(text)
}

var socketPath = regexp.MustCompile(`"/\S+\.sock"`)

// runAgent checks a file of the agent or the proxy. If the file has a socket, it sends a request through it.
func (s *sampleTrial) runAgent(text string) {
	program := "grove agent"
	if strings.Contains(text, "grove proxy") {
		program = "grove proxy"
	}
	s.WriteFile("token", s.Variable("VAULT_TOKEN"))
	s.check(text, program+" -test-verify-only -config", func(text string) string {
		text = s.moveFiles(socketPath.ReplaceAllString(text, `"agent.sock"`))
		text = withBlock(text, "auto_auth", "{\n"+`method "token_file" { config = { token_file_path = "token" } }`+"\n}")
		if strings.Contains(text, "cache {") {
			text = withBlock(text, "listener", `"unix" { address = "unused.sock" }`)
			return withBlock(text, "api_proxy", "{ use_auto_auth_token = true }")
		}
		if strings.Contains(text, "listener ") || strings.Contains(text, "template ") || strings.Contains(text, "sink ") {
			return text
		}
		return text + `template { contents = "text", destination = "file" }` + "\n"
	})
	if socketPath.MatchString(text) {
		s.startProgram(program, func(string) bool {
			_, err := os.Stat(filepath.Join(s.Dir, "agent.sock"))
			return err == nil
		})
		s.RunScript("VAULT_TOKEN= grove read -agent-address=unix://agent.sock auth/token/lookup-self\n")
	}
}

var (
	listenerOptions = regexp.MustCompile(`^(proxy_protocol|x_forwarded_for)_`)
	storageWithPath = regexp.MustCompile(`(?m)^\s+path\s+=`)
	hostAndPort     = regexp.MustCompile(`(\[::\]|[\w.-]+):\d{4}"`)
	nodeReady       = regexp.MustCompile(`serving: api=|this node is sealed`)
	// needsService matches the options with which a starting node calls another system, or runs a plugin.
	needsService = regexp.MustCompile(`(?m)auto_join|^service_registration|^plugin |^seal "(awskms|azurekeyvault|gcpckms|transit)"`)
)

// runServer checks a file of the server. If the file needs no other system, it starts a node with it on loopback.
func (s *sampleTrial) runServer(text string) {
	secret := strings.TrimSpace(cmdtest.ReadFile(s.T, filepath.Join(s.credentials, "secret")))
	s.Env = append(s.Env, "GROVE_RAFT_NODE_ID=grove1", "TRANSIT_TOKEN="+secret, "INITIAL_ADMIN_PASSWORD="+secret,
		"GROVE_K8S_POD_NAME=grove-0", "GROVE_K8S_NAMESPACE=grove", "AWS_EC2_METADATA_DISABLED=true")
	text = s.check(text, "grove validate", func(text string) string { return s.moveFiles(completeServerFile(text, secret)) })
	if needsService.MatchString(text) {
		return
	}

	// Each address moves to loopback. An address with the cluster's port is followed by the port for gossip.
	ports := map[string]int{}
	text = hostAndPort.ReplaceAllStringFunc(text, func(address string) string {
		_, port, _ := net.SplitHostPort(strings.TrimSuffix(address, `"`)) // the pattern matches only valid addresses
		if ports[port] == 0 {
			free, err := freeport.Get(3)
			if err != nil {
				s.T.Fatal(err)
			}
			ports[port] = free
		}
		return fmt.Sprintf(`127.0.0.1:%d"`, ports[port])
	})
	s.WriteFile("sample.hcl", text)
	s.startProgram("grove server", nodeReady.MatchString)
}

// startProgram starts a program with the sample file, and waits until it is ready.
func (s *sampleTrial) startProgram(program string, ready func(output string) bool) {
	const ended = "the program has ended"
	output := s.StartScript("VAULT_TOKEN= " + program + " -config sample.hcl || :; echo " + ended)
	poll.Until(s.T, program+" is ready", func() bool {
		if strings.Contains(output.String(), ended) {
			s.T.Fatalf("%s does not start with the file", program)
		}
		return ready(output.String())
	})
}

// completeServerFile adds what a page leaves out because it stands in every file, or in the environment.
func completeServerFile(text, clusterKey string) string {
	if strings.Contains(text, `"SUM"`) { // the reader looks up the checksum of a plugin's image
		text = strings.ReplaceAll(text, `"SUM"`, `"`+strings.Repeat("0", 64)+`"`)
		text = withOption(text, "plugin_directory", "/var/lib/grove/plugins")
		text = withBlock(text, "plugin_auto_download", "= true")
		text = withBlock(text, "plugin_auto_register", "= true")
	}
	if listenerOptions.MatchString(text) {
		if strings.Contains(text, "client_cert") {
			text = withOption(text, "x_forwarded_for_authorized_addrs", "10.0.0.5")
			text = withOption(text, "x_forwarded_for_client_cert_header", "X-Client-Cert")
		}
		text = "listener \"tcp\" {\naddress = \"127.0.0.1:8200\"\n" + text + "}\n"
	}
	text = withBlock(text, `listener "tcp"`, "{\naddress = \"127.0.0.1:8200\"\n}")
	if !strings.Contains(text, "tls_disable") && (!strings.Contains(text, "tls_cert_file") || strings.Contains(text, "ext_authz")) {
		text = strings.Replace(text, `listener "tcp" {`, `listener "tcp" {
tls_cert_file = "/etc/grove/tls.crt"
tls_key_file = "/etc/grove/tls.key"`, 1)
	}
	text = withBlock(text, `storage "raft"`, "{\n}")
	if _, storage, _ := strings.Cut(text, `storage "raft" {`); !storageWithPath.MatchString(storage) {
		text = strings.Replace(text, `storage "raft" {`, `storage "raft" {`+"\n"+`path = "/var/lib/grove"`, 1)
	}
	scheme := "https"
	if regexp.MustCompile(`(?m)^\s*tls_disable`).MatchString(text) {
		scheme = "http"
	}
	text = withOption(text, "api_addr", scheme+"://127.0.0.1:8200")
	text = withOption(text, "cluster_addr", "https://127.0.0.1:8201")
	if strings.Contains(text, "cluster_key_file") {
		return text
	}
	return withOption(text, "cluster_key", clusterKey)
}

// withBlock appends a block to a text that has none of that name.
func withBlock(text, name, rest string) string {
	if strings.Contains("\n"+text, "\n"+name+" ") {
		return text
	}
	return text + name + " " + rest + "\n"
}

// withOption appends an option to a text that does not set it at the start of a line.
func withOption(text, name, value string) string {
	return withBlock(text, name, fmt.Sprintf("= %q", value))
}

var absolutePath = regexp.MustCompile(`(?m)^([^#\n]*= *"(?:file://)?)(/[^"]+)"`)

// moveFiles moves each absolute path of a text into the trial's folder, and creates the file or folder that it names.
func (s *sampleTrial) moveFiles(text string) string {
	for _, match := range absolutePath.FindAllStringSubmatch(text, -1) {
		option, name := match[1], filepath.Join(s.Dir, match[2])
		folder, content := filepath.Dir(name), ""
		switch {
		case strings.Contains(option, "tls_key_file"):
			content = "key"
		case strings.HasSuffix(name, ".crt"), strings.HasSuffix(name, ".pem"):
			content = "certificate"
		case strings.Contains(option, "key_file"), strings.HasSuffix(option, "file://"):
			content = "secret"
		case !strings.Contains(option, "_file"):
			folder = name
		}
		if err := os.MkdirAll(folder, 0o700); err != nil {
			s.T.Fatal(err)
		}
		if content != "" {
			cmdtest.WriteFile(s.T, name, cmdtest.ReadFile(s.T, filepath.Join(s.credentials, content)))
		}
	}
	return absolutePath.ReplaceAllString(text, "${1}"+s.Dir+`${2}"`)
}
