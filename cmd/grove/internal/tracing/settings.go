package tracing

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// settings are the variables that decide where spans go, and how many. An invalid one turns tracing off.
type settings struct {
	endpoint string // a complete URL
	grpc     bool
	ratio    float64 // of the requests that are traced
}

// readSettings returns nil if tracing is off. The SDK would replace an invalid value with its default, and
// then trace every request, or send the spans to localhost.
func readSettings(getenv func(string) string) (*settings, error) {
	value := func(name string) string { return trimValue(getenv(name)) }
	word := func(name string) string { return strings.ToLower(value(name)) }
	endpoint, protocol := exporterName(getenv, "ENDPOINT"), exporterName(getenv, "PROTOCOL")
	disabled, disabledErr := readBool(getenv, "OTEL_SDK_DISABLED")
	if value(endpoint) == "" || disabled || word("OTEL_TRACES_EXPORTER") == "none" {
		return nil, nil
	}
	oneOf := func(name, a, b string) error {
		if w := word(name); w != "" && w != a && w != b {
			return unknownValue(name, w, a, b)
		}
		return nil
	}
	exporterErr := oneOf("OTEL_TRACES_EXPORTER", "otlp", "none")
	if slices.Contains(strings.FieldsFunc(word("OTEL_TRACES_EXPORTER"), isSeparator), "otlp") {
		exporterErr = nil // the other exporters of a list are for other programs
	}
	insecure, insecureErr := readBool(getenv, exporterName(getenv, "INSECURE"))
	err := cmp.Or(disabledErr, exporterErr, oneOf(protocol, "http/protobuf", "grpc"), insecureErr, checkSDKVariables(getenv))
	if err != nil {
		return nil, err
	}
	s := &settings{grpc: word(protocol) == "grpc"}
	u, err := parseEndpoint(value(endpoint), s.grpc, insecure)
	if err != nil {
		return nil, fmt.Errorf("%s %w", endpoint, err)
	}
	if endpoint == "OTEL_EXPORTER_OTLP_ENDPOINT" && !s.grpc {
		u = u.JoinPath("v1/traces")
	}
	u.Path = cmp.Or(u.Path, "/") // the SDK would append its default
	s.endpoint = u.String()
	s.ratio, err = readRatio(word(samplerVariable), value("OTEL_TRACES_SAMPLER_ARG"))
	return s, err
}

func isSeparator(r rune) bool { return r == ',' || unicode.IsSpace(r) }

// trimValue removes the white space and the stray commas around a value.
func trimValue(value string) string { return strings.TrimFunc(value, isSeparator) }

// exporterName returns the variable that counts for an option of the exporter.
func exporterName(getenv func(string) string, option string) string {
	names := exporterNames(option)
	if trimValue(getenv(names[0])) != "" {
		return names[0]
	}
	return names[1]
}

func readBool(getenv func(string) string, name string) (bool, error) {
	switch word := strings.ToLower(trimValue(getenv(name))); word {
	case "true", "1":
		return true, nil
	case "", "false", "0":
		return false, nil
	default:
		return false, unknownValue(name, word, "true", "false")
	}
}

func unknownValue(name, value, a, b string) error {
	return fmt.Errorf("the value %.64q in %s is unknown: %s and %s are allowed", value, name, a, b)
}

const samplerVariable = "OTEL_TRACES_SAMPLER"

var errEndpoint = errors.New("must be http://HOST[:PORT][/PATH] or https://HOST[:PORT][/PATH], or HOST:PORT with " +
	"OTEL_EXPORTER_OTLP_PROTOCOL=grpc; credentials belong in OTEL_EXPORTER_OTLP_HEADERS")

// parseEndpoint follows the specification of OTLP: for gRPC, HOST:PORT means TLS unless insecure is set.
func parseEndpoint(text string, grpc, insecure bool) (*url.URL, error) {
	if _, port, err := net.SplitHostPort(text); grpc && err == nil && port != "" && !strings.Contains(text, "/") {
		if insecure {
			text = "http://" + text
		} else {
			text = "https://" + text
		}
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil || u.RawQuery != "" {
		return nil, errEndpoint // without the value, which may contain a password
	}
	return u, nil
}

// readRatio ignores that a sampler is based on the parent, because the parent is the client.
func readRatio(sampler, argument string) (float64, error) {
	switch strings.TrimPrefix(sampler, "parentbased_") {
	case "", "always_on":
		return 1, nil
	case "always_off":
		return 0, nil
	case "traceidratio":
		if ratio, err := strconv.ParseFloat(cmp.Or(argument, "1"), 64); err == nil && ratio >= 0 && ratio <= 1 {
			return ratio, nil
		}
		return 0, fmt.Errorf("the ratio %q in OTEL_TRACES_SAMPLER_ARG is not a number from 0 to 1", argument)
	}
	return 0, fmt.Errorf("the sampler %q in OTEL_TRACES_SAMPLER is unknown: always_on, always_off and traceidratio "+
		"are allowed, also with the prefix parentbased_", sampler)
}
