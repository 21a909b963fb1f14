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
	const grpc, headers = "EXPORTER_OTLP_PROTOCOL=grpc ", on + "EXPORTER_OTLP_HEADERS="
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

		grpc + "EXPORTER_OTLP_ENDPOINT=c:4317":                                     "{https://c:4317/ true 1}",
		grpc + "EXPORTER_OTLP_ENDPOINT=[::1]:4317 EXPORTER_OTLP_INSECURE=true":     "{http://[::1]:4317/ true 1}",
		grpc + "EXPORTER_OTLP_ENDPOINT=https://c:4317 EXPORTER_OTLP_INSECURE=true": "{https://c:4317/ true 1}",
		grpc + "EXPORTER_OTLP_TRACES_ENDPOINT=u:MARKED@c":                          "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT must be",
		grpc + "EXPORTER_OTLP_ENDPOINT=c":                                          "OTEL_EXPORTER_OTLP_ENDPOINT must be",

		on + "SDK_DISABLED=1":                                       "off",
		on + "SDK_DISABLED=0":                                       "false 1}",
		on + "TRACES_EXPORTER=otlp,":                                "false 1}",
		on + "TRACES_EXPORTER=console,otlp":                         "false 1}",
		on + "TRACES_SAMPLER=traceidratio, TRACES_SAMPLER_ARG=0.5,": "false 0.5}",

		headers + ",a=b,,c=d,":             "false 1}",
		headers + "a=Bearer%20x==,b=":      "false 1}",
		headers + "a=b,MARKED":             "OTEL_EXPORTER_OTLP_HEADERS: entry 2 is malformed",
		headers + "Authorization:MARKED==": "entry 1 is malformed",
		headers + "a=MARKED%zz":            "entry 1 is malformed",
		headers + "a=MARKED%0Ab":           "entry 1 is malformed",

		on + "EXPORTER_OTLP_TRACES_HEADERS=MARKED":   "OTEL_EXPORTER_OTLP_TRACES_HEADERS: entry 1",
		on + "SDK_DISABLED=maybe":                    "OTEL_SDK_DISABLED is unknown: true and false",
		on + "EXPORTER_OTLP_INSECURE=yes":            "OTEL_EXPORTER_OTLP_INSECURE is unknown",
		on + "EXPORTER_OTLP_CERTIFICATE=MARKED":      "CERTIFICATE: want the name of a readable PEM file",
		on + "EXPORTER_OTLP_CERTIFICATE=settings.go": "has no certificate",
		on + "EXPORTER_OTLP_CLIENT_KEY=MARKED":       "OTEL_EXPORTER_OTLP_CLIENT_KEY: set both",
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
