package tracing

import (
	"fmt"
	"strings"
	"testing"
)

// environment returns a Getenv for variables such as "SDK_DISABLED=true", without their prefix.
func environment(variables string) func(string) string {
	return func(name string) (value string) {
		for _, v := range strings.Fields(variables) {
			if rest, ok := strings.CutPrefix("OTEL_"+v, name+"="); ok {
				value = rest
			}
		}
		return value
	}
}

func TestSettings(t *testing.T) {
	t.Parallel()
	const on = "EXPORTER_OTLP_ENDPOINT=http://c:4318 "
	for variables, want := range map[string]string{
		"":                          "off",
		"TRACES_SAMPLER=always_on":  "off",
		on + "SDK_DISABLED=TRUE":    "off",
		on + "TRACES_EXPORTER=none": "off",

		on + "SDK_DISABLED=false":                                              "{http://c:4318/v1/traces false 1}",
		"EXPORTER_OTLP_ENDPOINT=https://c/otlp/":                               "{https://c/otlp/v1/traces false 1}",
		on + "EXPORTER_OTLP_TRACES_ENDPOINT=http://d/x":                        "{http://d/x false 1}",
		on + "EXPORTER_OTLP_PROTOCOL=grpc":                                     "{http://c:4318/ true 1}",
		on + "TRACES_SAMPLER=parentbased_traceidratio TRACES_SAMPLER_ARG=0.01": "false 0.01}",
		on + "TRACES_SAMPLER=parentbased_always_off":                           "false 0}",

		"EXPORTER_OTLP_ENDPOINT=c:4317":                           "must be http://HOST",
		"EXPORTER_OTLP_ENDPOINT=http://u:MARKED@c":                "credentials belong in",
		on + "EXPORTER_OTLP_TRACES_PROTOCOL=http/json":            "http/protobuf and grpc are allowed",
		on + "TRACES_EXPORTER=zipkin":                             "otlp and none are allowed",
		on + "TRACES_SAMPLER=xray":                                "traceidratio are allowed",
		on + "TRACES_SAMPLER=traceidratio TRACES_SAMPLER_ARG=1%":  "from 0 to 1",
		on + "TRACES_SAMPLER=traceidratio TRACES_SAMPLER_ARG=NaN": "from 0 to 1",
	} {
		got := "off"
		if s, err := readSettings(environment(variables)); err != nil {
			got = err.Error()
		} else if s != nil {
			got = fmt.Sprint(*s)
		}
		if !strings.Contains(got, want) || strings.Contains(got, "MARKED") {
			t.Errorf("%s: got %s, want %s", variables, got, want)
		}
	}
}
