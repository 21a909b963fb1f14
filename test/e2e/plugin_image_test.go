package e2e

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"golang.org/x/crypto/bcrypt"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/imagetest"
	"github.com/tokengrove/grove/test/plugintest"
)

const automaticPlugins = "plugin_auto_download = true\nplugin_auto_register = true\n"

func imageBlock(typ, name, image, version, sum string) string {
	return fmt.Sprintf("plugin %q %q { image = %q, version = %q, binary_name = \"plugin\", sha256sum = %q }\n", typ, name, image, version, sum)
}

// testPluginImage returns an image with the test plugin, and the sum of its binary.
func testPluginImage(t *testing.T) (v1.Image, string) {
	dir := t.TempDir()
	b := plugintest.Install(t, dir)
	file := imagetest.Entry{Name: "plugin", Content: cmdtest.ReadFile(t, filepath.Join(dir, b.Command))}
	return imagetest.Image(imagetest.Archive(file)), b.SHA256
}

func TestPluginInstallsFromDockerRegistry(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, "docker-registry")
	c, files := newCluster(t, 3, automaticPlugins), t.TempDir()
	hash, _ := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	cmdtest.WriteFile(t, files+"/htpasswd", "grove:"+string(hash))
	cmdtest.WriteFile(t, files+"/registry.yml", fmt.Sprintf(`version: 0.1
storage: {filesystem: {rootdirectory: %[1]s/data}}
http: {addr: "127.0.0.1:0"}
auth: {htpasswd: {realm: test, path: %[1]s/htpasswd}}`, files))
	output := c.NewPage().StartScript("echo pid=$$; exec docker-registry serve " + files + "/registry.yml")
	var found []string
	c.Await("the registry", func() bool {
		found = regexp.MustCompile(`(?s)pid=(\d+).*listening on ([\d.:]+)"`).FindStringSubmatch(output.String())
		return found != nil
	})
	pid, host := found[1], found[2]
	image, sum := testPluginImage(t)
	imagetest.Push(t, host+"/team/example:v1.0.0", image, remote.WithAuth(&authn.Basic{Username: "grove", Password: "secret"}))
	cmdtest.WriteFile(t, files+"/config.json",
		fmt.Sprintf(`{"auths": {%q: {"auth": %q}}}`, host, base64.StdEncoding.EncodeToString([]byte("grove:secret"))))

	for _, node := range c.Nodes {
		node.Env = append(node.Env, "DOCKER_CONFIG="+files)
		block := imageBlock("secret", "example", host+"/team/example", "v1.0.0", sum)
		if err := node.PrependConfig(pluginDirectoryOption(node.Data()+"/plugins") + block); err != nil {
			t.Fatal(err)
		}
	}
	c.Restart(c.Nodes...)
	c.Initialize()
	c.WantOutput(c.Nodes[2], 0, "Enabled", "secrets", "enable", "example")
	for _, node := range c.Nodes {
		c.Expect(200, node, "GET", "example/public/echo", "", nil)
		c.Await("the download of "+node.Name, func() bool { return strings.Contains(cmdtest.ReadFile(t, node.Log()), "installed a plugin") })
	}

	c.NewPage().RunScript("kill " + pid + "\n")
	for _, node := range c.Nodes {
		node.Kill()
	}
	c.Restart(c.Nodes...)
	for _, node := range c.Nodes {
		c.AwaitStatus(200, node, "GET", "example/public/echo", "", nil)
		if got := strings.Count(cmdtest.ReadFile(t, node.Log()), "downloading a plugin"); got != 1 {
			t.Errorf("%s has downloaded %d times, want once", node.Name, got)
		}
	}
}

func TestFailedPluginDownloadsSayWhy(t *testing.T) {
	t.Parallel()
	reg, dir := imagetest.NewRegistry(t), t.TempDir()
	binary := imagetest.Entry{Name: "plugin", Content: "program"}
	cases := []struct {
		name    string
		entries []imagetest.Entry
		want    string
	}{
		{"sum", []imagetest.Entry{{Name: "plugin", Content: "other"}}, "checksum mismatch"},
		{"cut", []imagetest.Entry{binary}, "incomplete"},
		{"path", []imagetest.Entry{binary, {Name: "../evil"}}, "outside of its folder"},
		{"size", []imagetest.Entry{{Name: "plugin", Content: "a larger program"}}, "exceeds plugin_download_max_size"},
	}
	blocks := `plugin "secret" "invalid" { image = "x" }` + "\n" +
		imageBlock("database", "db", reg.Host+"/sum", "v1.0.0", imagetest.Sum(binary.Content))
	for _, c := range cases {
		imagetest.Push(t, reg.Host+"/"+c.name+":v1.0.0", imagetest.Image(imagetest.Archive(c.entries...)))
		blocks += imageBlock("secret", c.name, reg.Host+"/"+c.name, "v1.0.0", imagetest.Sum(binary.Content))
	}
	reg.SetFault(func(w http.ResponseWriter, r *http.Request, registry http.Handler) {
		if strings.HasPrefix(r.URL.Path, "/v2/cut/") {
			imagetest.Cut(w, r, registry)
		} else {
			registry.ServeHTTP(w, r)
		}
	})
	o := newOperator(start(t, 1, pluginDirectoryOption(dir), automaticPlugins, "plugin_download_max_size = 10", blocks))
	node := o.Nodes[0]
	for _, c := range cases {
		o.WantOutput(node, 2, c.want, "secrets", "enable", c.name)
		name := "secret plugin " + c.name
		if f := o.awaitFinding("cannot download the " + name); !strings.Contains(f.Problem, c.want) {
			t.Errorf("got the finding %q, want %q", f.Problem, c.want)
		}
		o.Await(c.want+" in the log", func() bool { return strings.Contains(cmdtest.ReadFile(t, node.Log()), c.want) })
	}
	o.shell.RunChecked(`grove secrets enable invalid # refused: an image needs a version
grove write sys/plugins/pins/secret/sum version=v1.0.0 # refused: checksum mismatch
grove secrets enable database
grove write database/config/a plugin_name=db # refused: checksum mismatch
grove namespace create team
grove secrets enable -namespace=team sum # refused: plugin not found in the catalog
grove plugin init -config=` + node.Config() + ` # refused: outside of its folder
`)
	if installed, _ := filepath.Glob(dir + "/[^.]*"); len(installed) > 0 {
		t.Errorf("got the files %q, want none", installed)
	}
}

func TestOnlyTheConfigurationDownloadsPlugins(t *testing.T) {
	t.Parallel()
	reg, dir := imagetest.NewRegistry(t), t.TempDir()
	image, sum := testPluginImage(t)
	for _, version := range []string{"v1.0.0", "v1.1.0"} {
		imagetest.Push(t, reg.Host+"/example:"+version, image)
	}
	reg.Requests.Store(0)
	o := newOperator(start(t, 1, pluginDirectoryOption(dir), "plugin_auto_register = true",
		imageBlock("kms", "seal", reg.Host+"/example", "v1.0.0", sum),
		imageBlock("secret", "example", reg.Host+"/example", "v1.0.0", sum)))
	node := o.Nodes[0]
	o.shell.RunChecked(`grove secrets enable example # refused: set plugin_auto_download = true
grove secrets enable aws # refused: ghcr.io/openbao/openbao-plugin-secrets-aws
grove auth enable -plugin-version=v0.1.2 aws # refused: ghcr.io/openbao/openbao-plugin-auth-aws
grove plugin register -oci_image=` + reg.Host + `/example -version=v1.0.0 secret other # refused: OCI images
`)
	if got := reg.Requests.Load(); got != 0 {
		t.Errorf("got %d requests without plugin_auto_download, want none", got)
	}
	o.shell.RunChecked(`grove plugin init -config=` + node.Config() + ` # prints: Installed the secret plugin example v1.0.0
grove secrets enable example
`)

	if err := node.PrependConfig("plugin_auto_download = true\n" + imageBlock("secret", "example", reg.Host+"/example", "v1.1.0", sum)); err != nil {
		t.Fatal(err)
	}
	node.Signal(syscall.SIGHUP)
	o.AwaitStatus(204, node, "POST", "sys/mounts/example/tune", o.Root, map[string]any{"plugin_version": "v1.1.0"})
	if got := reg.BlobReads.Load(); got != 2 {
		t.Errorf("got %d downloads, want one for each version", got)
	}
}

func TestInitializeBlockOutlastsAnOutageOfTheRegistry(t *testing.T) {
	t.Parallel()
	reg, dir := imagetest.NewRegistry(t), t.TempDir()
	image, sum := testPluginImage(t)
	imagetest.Push(t, reg.Host+"/example:v1.0.0", image)
	reg.SetFault(imagetest.Down)
	c := newCluster(t, 1, pluginDirectoryOption(dir), automaticPlugins, staticSeal,
		imageBlock("secret", "example", reg.Host+"/example", "v1.0.0", sum), `
initialize "all" {
  request "mount" { operation = "update", path = "sys/mounts/example", data = { type = "example" } }
}`)
	c.Restart(c.Nodes...)
	node := c.Nodes[0]
	c.Await("the failure", func() bool {
		log, _ := os.ReadFile(node.Log())
		return strings.Contains(string(log), "the registry is down")
	})
	reg.SetFault(nil)
	c.AwaitStatus(200, node, "GET", "example/public/echo", "", nil)
}
