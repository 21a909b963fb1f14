package tracing

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

// settings are the variables that Grove reads itself. The SDK reads the others.
type settings struct {
	endpoint string // a complete URL
	grpc     bool
	ratio    float64 // of the requests that are traced
}

// readSettings returns nil if tracing is off. The SDK would replace an invalid value with its default, and
// then trace every request, or send the spans to localhost.
func readSettings(getenv func(string) string) (*settings, error) {
	value := func(name string) string { return strings.TrimSpace(getenv(name)) }
	word := func(name string) string { return strings.ToLower(value(name)) }
	general, own := value("OTEL_EXPORTER_OTLP_ENDPOINT"), value("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT")
	switch exporter := word("OTEL_TRACES_EXPORTER"); {
	case general == "" && own == "", word("OTEL_SDK_DISABLED") == "true", exporter == "none":
		return nil, nil
	case exporter != "" && exporter != "otlp":
		return nil, fmt.Errorf("the exporter %q in OTEL_TRACES_EXPORTER is unknown: otlp and none are allowed", exporter)
	}
	s := &settings{}
	switch protocol := cmp.Or(word("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"), word("OTEL_EXPORTER_OTLP_PROTOCOL")); protocol {
	case "", "http/protobuf", "grpc":
		s.grpc = protocol == "grpc"
	default:
		return nil, fmt.Errorf("the OTLP protocol %q is unknown: http/protobuf and grpc are allowed", protocol)
	}
	u, err := url.Parse(cmp.Or(own, general))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil || u.RawQuery != "" {
		return nil, errEndpoint // without the value, which may contain a password
	}
	if own == "" && !s.grpc {
		u = u.JoinPath("v1/traces")
	}
	u.Path = cmp.Or(u.Path, "/") // the SDK would append its default
	s.endpoint = u.String()
	s.ratio, err = readRatio(word("OTEL_TRACES_SAMPLER"), value("OTEL_TRACES_SAMPLER_ARG"))
	return s, err
}

var errEndpoint = errors.New("the OTLP endpoint must be http://HOST[:PORT][/PATH] or https://HOST[:PORT][/PATH]; " +
	"credentials belong in OTEL_EXPORTER_OTLP_HEADERS")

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
