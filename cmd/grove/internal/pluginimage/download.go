package pluginimage

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
)

// DefaultMaxSize is OpenBao's default of plugin_download_max_size.
const DefaultMaxSize = 512 << 20

// Download describes a binary in an image, and its file in the plugin directory.
type Download struct {
	Reference  string // from ParseReference
	BinaryName string // the path in the image; "" selects the image's entry point
	SHA256     string // of the binary, in lower-case hexadecimal
	File       string
	MaxSize    int64 // of the binary, in bytes
}

// ParseReference combines the options image and version of a block. The version is the tag unless the image has
// one, and then defaults to it. Either option may end in a digest, which the returned version lacks.
func ParseReference(image, version string) (reference, plainVersion string, err error) {
	repository, digest, _ := strings.Cut(image, "@")
	plainVersion, versionDigest, hasDigest := strings.Cut(version, "@")
	if hasDigest && digest != "" {
		return "", "", errors.New("image and version both name a digest")
	}
	tag := plainVersion
	if colon := strings.LastIndex(repository, ":"); colon > strings.LastIndex(repository, "/") {
		repository, tag = repository[:colon], repository[colon+1:]
	}
	if plainVersion == "" {
		plainVersion = tag
	}
	if tag == "" {
		return "", "", errors.New("an image needs a version, which is its tag")
	}
	reference = repository + ":" + tag
	if hasDigest || strings.Contains(image, "@") {
		reference += "@" + digest + versionDigest
	}
	if _, err := name.ParseReference(reference); err != nil { // its text repeats the value, which may hold a password
		return "", "", errors.New(`image and version form no valid reference: want an image such as ` +
			`"registry.example.com/team/plugin", without a scheme or credentials`)
	}
	return reference, plainVersion, nil
}

// Refusal is a fault of an image's content, which another attempt with the same image would find again.
type Refusal struct {
	text  string
	image v1.Hash // the digest of the manifest
}

// Error implements error.
func (r *Refusal) Error() string { return r.text }

func refusef(format string, args ...any) error { return &Refusal{text: fmt.Sprintf(format, args...)} }

// fetch writes the binary to w, and checks its sum. It calls progress whenever data arrives. If the registry still
// serves the image that previous has refused, it loads no layer.
func (d Download) fetch(ctx context.Context, w io.Writer, previous error, progress func()) error {
	connections := remote.DefaultTransport.(*http.Transport).Clone()
	defer connections.CloseIdleConnections()
	registry := &retryAfterTransport{next: connections}
	err := d.fetchFrom(ctx, registry, w, previous, progress)
	if later := registry.later.Load(); err != nil && later != nil {
		return later
	}
	return explainRegistryError(err)
}

func (d Download) fetchFrom(
	ctx context.Context, registry http.RoundTripper, w io.Writer, previous error, progress func(),
) error {
	image, err := d.resolve(ctx, registry)
	if err != nil {
		return err
	}
	digest, err := image.Digest()
	if err != nil {
		return err
	}
	if refusal, ok := errors.AsType[*Refusal](previous); ok && refusal.image == digest {
		return refusal
	}
	err = d.copyBinary(image, w, progress)
	if refusal, ok := errors.AsType[*Refusal](err); ok {
		refusal.image = digest
	}
	return err
}

// resolve reads the manifest of the image, or of this platform's image in an index.
func (d Download) resolve(ctx context.Context, connections http.RoundTripper) (v1.Image, error) {
	reference, err := name.ParseReference(d.Reference)
	if err != nil {
		return nil, err
	}
	return remote.Image(reference,
		remote.WithContext(ctx), remote.WithTransport(connections), remote.WithUserAgent("grove"),
		remote.WithAuthFromKeychain(authn.DefaultKeychain),
		remote.WithPlatform(v1.Platform{OS: runtime.GOOS, Architecture: runtime.GOARCH}),
		remote.WithRetryBackoff(remote.Backoff{Duration: 100 * time.Millisecond, Factor: 3, Steps: 3}))
}

func (d Download) copyBinary(image v1.Image, w io.Writer, progress func()) error {
	binary, err := d.binaryPath(image)
	if err != nil {
		return err
	}
	layers, err := image.Layers()
	if err != nil {
		return err
	}
	hash := sha256.New()
	x := newExtraction(binary, d.MaxSize, io.MultiWriter(w, hash), progress)
	for _, layer := range slices.Backward(layers) {
		progress()
		content, err := layer.Compressed()
		if err != nil {
			return err
		}
		err = x.readLayer(content)
		content.Close()
		if err != nil {
			return err
		}
	}
	if !x.found {
		return refusef("the image has no file %.200q: correct binary_name", binary)
	}
	if sum := hex.EncodeToString(hash.Sum(nil)); sum != d.SHA256 {
		return refusef("checksum mismatch: the binary for %s/%s has the SHA-256 %s, and sha256sum is %s",
			runtime.GOOS, runtime.GOARCH, sum, d.SHA256)
	}
	return nil
}

// binaryPath returns the clean path of the binary in the image.
func (d Download) binaryPath(image v1.Image) (string, error) {
	if d.BinaryName != "" {
		return cleanPath(d.BinaryName), nil
	}
	if manifest, err := image.Manifest(); err != nil {
		return "", err
	} else if size := manifest.Config.Size; size < 0 || size > maxConfigSize {
		return "", refusef("the configuration of the image is too large to read its ENTRYPOINT: set binary_name")
	}
	file, err := image.ConfigFile()
	if err != nil {
		return "", err
	}
	command := slices.Concat(file.Config.Entrypoint, file.Config.Cmd)
	if len(command) == 0 {
		return "", refusef("the image has neither ENTRYPOINT nor CMD: set binary_name")
	}
	return cleanPath(command[0]), nil
}

// maxConfigSize bounds the memory for an image's configuration, which usually has a few kilobytes.
const maxConfigSize = 4 << 20

// explainRegistryError adds the remedy to a refused login, and shortens the page that a proxy may have sent.
func explainRegistryError(err error) error {
	answer, ok := errors.AsType[*transport.Error](err)
	if !ok {
		return err
	}
	err = fmt.Errorf("%.400v", err)
	if answer.StatusCode == http.StatusUnauthorized || answer.StatusCode == http.StatusForbidden {
		err = fmt.Errorf("%v; check the name of the image, and the credentials in the config.json of DOCKER_CONFIG", err)
	}
	if answer.StatusCode < http.StatusInternalServerError && answer.StatusCode != http.StatusRequestTimeout {
		return rejection{err}
	}
	return err
}
