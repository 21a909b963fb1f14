package client

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// curlPrinter prints a request as a curl command instead of sending it. It omits the token.
type curlPrinter struct {
	out      io.Writer
	options  []string          // curl's TLS options
	replaced http.RoundTripper // would have sent the request
}

func (p *curlPrinter) preparatory() http.RoundTripper { return p.replaced }

// RoundTrip implements http.RoundTripper.
func (p *curlPrinter) RoundTrip(rq *http.Request) (*http.Response, error) {
	words := append([]string{"curl", "-X", rq.Method}, p.options...)
	for _, name := range slices.Sorted(maps.Keys(rq.Header)) {
		text := shellQuote(name + ": " + rq.Header.Get(name))
		if name == "X-Vault-Token" {
			text = `"X-Vault-Token: $VAULT_TOKEN"`
		}
		words = append(words, "-H", text)
	}
	if rq.Body != nil {
		defer rq.Body.Close()
		if rq.Header.Get("Content-Type") == "application/octet-stream" {
			words = append(words, "--data-binary", "@FILE")
		} else if b, err := io.ReadAll(rq.Body); err != nil {
			return nil, err
		} else if len(b) > 0 {
			words = append(words, "-d", shellQuote(string(b)))
		}
	}
	if _, err := fmt.Fprintln(p.out, strings.Join(append(words, shellQuote(rq.URL.String())), " ")); err != nil {
		return nil, err
	}
	return nil, ErrPrinted
}

// shellQuote quotes text for a POSIX shell.
func shellQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// curlOptions translates the TLS settings into curl options.
func (f *ConnectionFlags) curlOptions(env *process.Env) (options []string) {
	for _, o := range []struct{ name, value string }{
		{"--cacert", env.Setting(f.caCert, "CACERT")}, {"--capath", env.Setting(f.caPath, "CAPATH")},
		{"--cert", env.Setting(f.cert, "CLIENT_CERT")}, {"--key", env.Setting(f.key, "CLIENT_KEY")},
	} {
		if o.value != "" {
			options = append(options, o.name, shellQuote(o.value))
		}
	}
	if skip, err := env.BoolSetting(f.skipVerify, "SKIP_VERIFY"); skip && err == nil {
		options = append(options, "--insecure")
	}
	return options
}
