package pluginimage

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/klauspost/compress/zstd"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/test/imagetest"
)

const program = "the program"

type entry = imagetest.Entry

var (
	binary  = entry{Name: "plugin", Content: program}
	archive = imagetest.Archive
	imageOf = imagetest.Image
)

func newDirectory(c plugin.Config) *Directory { return NewDirectory(plugin.NewRunner(c), c) }

// publish starts a registry with an image, and returns the download of its file "plugin".
func publish(t *testing.T, image remote.Taggable) (*imagetest.Registry, Download) {
	t.Helper()
	reg := imagetest.NewRegistry(t)
	d := Download{
		Reference: reg.Host + "/team/plugin:v1.0.0", BinaryName: "plugin", SHA256: imagetest.Sum(program),
		File: "secret-a-v1.0.0", MaxSize: DefaultMaxSize,
	}
	imagetest.Push(t, d.Reference, image)
	reg.Requests.Store(0)
	return reg, d
}

func wantFiles(t *testing.T, dir string, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got the files %q, %v; want %q", got, err, want)
	}
}

func gzipped(content []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	w.Write(content)
	w.Close()
	return b.Bytes()
}

func zstdCompressed(content []byte) []byte {
	w, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	return w.EncodeAll(content, nil)
}

func forPlatform(architecture string, image v1.Image) mutate.IndexAddendum {
	platform := &v1.Platform{OS: runtime.GOOS, Architecture: architecture, Variant: "v1"}
	return mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: platform}}
}

func TestInstallFindsTheBinary(t *testing.T) {
	t.Parallel()
	other, nested := entry{Name: "plugin", Content: "another program"}, entry{Name: "usr/bin/plugin", Content: program}
	withEntryPoint, _ := mutate.Config(imageOf(archive(nested)), v1.Config{Entrypoint: []string{"/usr/bin/plugin"}, Cmd: []string{"-v"}})
	base := archive(
		entry{Name: "./", Type: tar.TypeDir}, entry{Name: "bin/busybox", Content: "larger than the binary may be"},
		entry{Name: "bin/sh", Type: tar.TypeSymlink, Link: "/bin/busybox"},
		entry{Name: "usr/bin/env", Type: tar.TypeSymlink, Link: "../../bin/busybox"},
		entry{Name: "bin/ls", Type: tar.TypeLink, Link: "bin/busybox"})
	for name, c := range map[string]struct {
		image      remote.Taggable
		binaryName string
	}{
		"without compression":   {imageOf(archive(binary)), "plugin"},
		"gzip":                  {imageOf(gzipped(archive(binary))), "plugin"},
		"zstd":                  {imageOf(zstdCompressed(archive(binary))), "plugin"},
		"an absolute path":      {imageOf(archive(entry{Name: "/plugin", Content: program})), "plugin"},
		"a path with a dot":     {imageOf(archive(entry{Name: "./plugin", Content: program})), "/plugin"},
		"in a folder":           {imageOf(archive(other, nested)), "usr/bin/plugin"},
		"the entry point":       {withEntryPoint, ""},
		"above a base image":    {imageOf(base, archive(binary)), "plugin"},
		"below another layer":   {imageOf(archive(binary), archive(entry{Name: ".wh.plug"}, entry{Name: "plug/.wh..wh..opq"})), "plugin"},
		"the highest of two":    {imageOf(archive(other), archive(binary)), "plugin"},
		"beside its whiteout":   {imageOf(archive(other), archive(entry{Name: ".wh..wh..opq"}, binary)), "plugin"},
		"this platform's image": {mutate.AppendManifests(empty.Index, forPlatform("mips", imageOf(archive(other))), forPlatform(runtime.GOARCH, imageOf(archive(binary)))), "plugin"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, d := publish(t, c.image)
			d.BinaryName, d.MaxSize = c.binaryName, int64(len(program))
			dir := newDirectory(plugin.Config{Directory: t.TempDir()})
			if err := dir.Install(t.Context(), d, nil); err != nil || !dir.Has(t.Context(), d) {
				t.Errorf("got %v, want the binary", err)
			}
			wantFiles(t, dir.config.Directory, d.File)
		})
	}
}

func TestInstallRefusesAndLeavesNothing(t *testing.T) {
	t.Parallel()
	good, nested := imageOf(gzipped(archive(binary))), archive(entry{Name: "bin/plugin", Content: program})
	link := func(name string, typ byte, target string) entry { return entry{Name: name, Type: typ, Link: target} }
	named := func(name string) func(*Download) { return func(d *Download) { d.BinaryName = name } }
	for name, c := range map[string]struct {
		image     remote.Taggable
		change    func(*Download)
		fault     imagetest.Fault
		want      string
		transient bool
	}{
		"a wrong sum":             {image: imageOf(archive(entry{Name: "plugin", Content: "x"})), want: "has the SHA-256 " + imagetest.Sum("x")},
		"another name":            {image: good, change: named("other"), want: `no file "other"`},
		"no entry point":          {image: good, change: named(""), want: "set binary_name"},
		"a name outside":          {image: imageOf(archive(entry{Name: "../plugin", Content: program})), change: named("../plugin"), want: "outside"},
		"a path outside, first":   {image: imageOf(archive(entry{Name: "../evil"}, binary)), want: "outside"},
		"a path outside, last":    {image: imageOf(archive(binary, entry{Name: "/a/../../evil"})), want: "outside"},
		"a path outside, below":   {image: imageOf(archive(entry{Name: `..\evil`}), archive(binary)), want: "outside"},
		"a link to outside":       {image: imageOf(archive(binary, link("a/b", tar.TypeSymlink, "../../c"))), want: "outside"},
		"a hard link to outside":  {image: imageOf(archive(binary, link("a/b", tar.TypeLink, "../c"))), want: "outside"},
		"a path through a link":   {image: imageOf(archive(binary, link("a", tar.TypeSymlink, "/etc"), entry{Name: "a/b/c"})), want: "through a link"},
		"a link as the binary":    {image: imageOf(archive(binary), archive(link("plugin", tar.TypeSymlink, "/bin/sh"))), want: "is a link"},
		"a pipe as the binary":    {image: imageOf(archive(entry{Name: "plugin", Type: tar.TypeFifo})), want: "no regular file"},
		"a deleted binary":        {image: imageOf(archive(binary), archive(entry{Name: ".wh.plugin"})), want: "no file"},
		"a deleted folder":        {image: imageOf(nested, archive(entry{Name: ".wh.bin"})), change: named("bin/plugin"), want: "no file"},
		"an emptied folder":       {image: imageOf(nested, archive(entry{Name: "bin/.wh..wh..opq"})), change: named("bin/plugin"), want: "no file"},
		"a binary above a limit":  {image: good, change: func(d *Download) { d.MaxSize = 10 }, want: "exceeds plugin_download_max_size"},
		"a huge binary":           {image: imageOf(archive(entry{Name: "plugin", Size: DefaultMaxSize + 1})), want: "too large"},
		"a huge other file":       {image: imageOf(archive(binary, entry{Name: "filler", Size: 1 << 40})), want: "too large"},
		"no archive":              {image: imageOf(bytes.Repeat([]byte("text"), 200)), want: "no valid tar archive"},
		"an archive without end":  {image: imageOf(archive(entry{Name: "plugin", Size: 100})), want: "no valid tar archive"},
		"a cut download":          {image: good, fault: imagetest.Cut, want: "incomplete", transient: true},
		"a cut after the binary":  {image: imageOf(archive(binary)), fault: imagetest.Cut, want: "incomplete", transient: true},
		"a changed layer":         {image: good, fault: imagetest.EditBlobs(bytes.ToUpper), want: "damaged", transient: true},
		"a registry that is down": {image: good, fault: imagetest.Down, want: "the registry is down", transient: true},
		"another tag":             {image: good, change: func(d *Download) { d.Reference += "1" }, want: "MANIFEST_UNKNOWN", transient: true},
		"another digest":          {image: good, change: func(d *Download) { d.Reference += "@sha256:" + d.SHA256 }, want: "MANIFEST_UNKNOWN", transient: true},
		"another platform":        {image: mutate.AppendManifests(empty.Index, forPlatform("mips", good)), want: "platform", transient: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			reg, d := publish(t, c.image)
			if reg.SetFault(c.fault); c.change != nil {
				c.change(&d)
			}
			parent := t.TempDir()
			dir := newDirectory(plugin.Config{Directory: filepath.Join(parent, "plugins")})
			err := dir.Install(t.Context(), d, nil)
			if !strings.Contains(fmt.Sprint(err), c.want) || errors.As(err, new(*Refusal)) == c.transient {
				t.Errorf("got %v, want %q, transient: %v", err, c.want, c.transient)
			}
			wantFiles(t, parent, "plugins")
			wantFiles(t, dir.config.Directory)
		})
	}
}

func TestRefusedImageIsLoadedAgainOnlyIfItChanges(t *testing.T) {
	t.Parallel()
	reg, d := publish(t, imageOf(archive(entry{Name: "plugin", Content: "x"})))
	dir := newDirectory(plugin.Config{Directory: t.TempDir()})
	first := dir.Install(t.Context(), d, nil)
	if again := dir.Install(t.Context(), d, first); again == nil || again.Error() != first.Error() || reg.BlobReads.Load() != 1 {
		t.Errorf("got %v after %d downloads, want %v after one", again, reg.BlobReads.Load(), first)
	}
	imagetest.Push(t, d.Reference, imageOf(archive(binary)))
	if err := dir.Install(t.Context(), d, first); err != nil {
		t.Error(err)
	}
}

func TestInstallGivesUpOnASilentRegistry(t *testing.T) {
	t.Parallel()
	reg, d := publish(t, imageOf(archive(binary)))
	reg.SetFault(imagetest.Hang)
	dir := newDirectory(plugin.Config{Directory: t.TempDir()})
	dir.stallTimeout = 50 * time.Millisecond
	if err := dir.Install(t.Context(), d, nil); !strings.Contains(fmt.Sprint(err), "has not answered") {
		t.Errorf("got %v, want a timeout", err)
	}
}

func TestInstallKeepsToTheRulesOfTheDirectory(t *testing.T) {
	t.Parallel()
	reg, d := publish(t, imageOf(archive(binary)))
	c := plugin.Config{Directory: filepath.Join(t.TempDir(), "a", "b"), FilePermissions: 0o770, FileUID: new(54321)}
	if os.Geteuid() != 0 {
		if err := newDirectory(c).Install(t.Context(), d, nil); !strings.Contains(fmt.Sprint(err), "plugin_file_uid is 54321") {
			t.Errorf("got %v, want a refusal of the other owner", err)
		}
		c.FileUID = new(os.Geteuid())
	}
	if err := newDirectory(c).Install(t.Context(), d, nil); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Join(c.Directory, d.File)); err != nil || info.Mode() != fs.FileMode(0o750) {
		t.Errorf("got %v, %v; want the mode 0750", info, err)
	}

	reg.Requests.Store(0)
	c.CheckWriters = func() error { return errors.New("the server writes into it") }
	if err := newDirectory(c).Install(t.Context(), d, nil); err == nil || reg.Requests.Load() != 0 {
		t.Errorf("got %v after %d requests, want an unusable directory before any", err, reg.Requests.Load())
	}
}

func TestNodesShareADirectory(t *testing.T) {
	t.Parallel()
	_, d := publish(t, imageOf(archive(binary)))
	c := plugin.Config{Directory: t.TempDir()}
	running, err := newDirectory(c).createPartial()
	if err != nil {
		t.Fatal(err)
	}
	defer running.Close()
	for _, name := range []string{partialPrefix + "of-a-killed-node", d.File} {
		if err := os.WriteFile(filepath.Join(c.Directory, name), []byte("half"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var nodes sync.WaitGroup
	for range 5 {
		nodes.Go(func() {
			if err := newDirectory(c).Install(t.Context(), d, nil); err != nil {
				t.Error(err)
			}
		})
	}
	nodes.Wait()
	wantFiles(t, c.Directory, filepath.Base(running.Name()), d.File)
}

func TestInstallUsesTheCredentialsOfDockerAndPodman(t *testing.T) {
	reg, d := publish(t, imageOf(archive(binary)))
	reg.SetFault(func(w http.ResponseWriter, r *http.Request, registry http.Handler) {
		if user, password, _ := r.BasicAuth(); user == "grove" && password == "secret" {
			registry.ServeHTTP(w, r)
			return
		}
		w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
		w.WriteHeader(http.StatusUnauthorized)
	})
	stored := fmt.Sprintf(`{"auths": {%q: {"auth": %q}}}`, reg.Host, base64.StdEncoding.EncodeToString([]byte("grove:secret")))
	const helper = "#!/bin/sh\n" + `read -r host; echo '{"Username": "grove", "Secret": "secret"}'`
	for _, c := range []struct{ file, content, want string }{
		{"unknown.json", stored, "check the name of the image, and the credentials"},
		{"docker/config.json", stored, "<nil>"},
		{"docker/config.json", fmt.Sprintf(`{"credHelpers": {%q: "test"}}`, reg.Host), "<nil>"},
		{"named.json", stored, "<nil>"},
		{"containers/auth.json", stored, "<nil>"},
	} {
		home := t.TempDir()
		for variable, path := range map[string]string{
			"HOME": "", "PATH": "", "XDG_RUNTIME_DIR": "", "XDG_CONFIG_HOME": "", "DOCKER_CONFIG": "docker", "REGISTRY_AUTH_FILE": "named.json",
		} {
			t.Setenv(variable, filepath.Join(home, path))
		}
		file := filepath.Join(home, c.file)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(c.content), 0o600),
			os.WriteFile(filepath.Join(home, "docker-credential-test"), []byte(helper), 0o700)); err != nil {
			t.Fatal(err)
		}
		err := newDirectory(plugin.Config{Directory: t.TempDir()}).Install(t.Context(), d, nil)
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s with %s: got %v, want %s", c.file, c.content, err, c.want)
		}
	}
}
