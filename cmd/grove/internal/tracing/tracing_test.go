package tracing

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestSlipsLeaveTracingOn(t *testing.T) {
	for _, c := range []struct{ name, value, sent, warning string }{
		{"OTEL_RESOURCE_ATTRIBUTES", "team=payments,", "payments", ""},
		{"OTEL_RESOURCE_ATTRIBUTES", ",a=b, ,team=payments", "payments", ""},
		{"OTEL_RESOURCE_ATTRIBUTES", "MARKED,team=payments", "payments", "OTEL_RESOURCE_ATTRIBUTES: entry 1"},
		{"OTEL_RESOURCE_ATTRIBUTES", "share=100%", "100%", "OTEL_RESOURCE_ATTRIBUTES: entry 1"},
		{"OTEL_EXPORTER_OTLP_HEADERS", "X-Team=payments,", "X-Team=payments", ""},
		{"OTEL_EXPORTER_OTLP_COMPRESSION", "GZIP ", "compressed", ""},
		{"OTEL_EXPORTER_OTLP_COMPRESSION", "MARKED", "", "COMPRESSION: want gzip or none"},
		{"OTEL_EXPORTER_OTLP_TIMEOUT", "10s", "", "TIMEOUT: want a number of milliseconds"},
		{"OTEL_BSP_SCHEDULE_DELAY", " 1000\r", "", ""},
		{"OTEL_BSP_MAX_QUEUE_SIZE", "-1", "", "SIZE: want a number of spans"},
		{"OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "-1", "", "SIZE: want a number of spans"},
		{"OTEL_TRACES_SAMPLER", "always_on,", "", ""},
		{"OTEL_TRACES_SAMPLER", "", "", "set OTEL_SDK_DISABLED=true"},
	} {
		t.Run(c.name+"="+c.value, func(t *testing.T) {
			var received, log strings.Builder
			collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				received.WriteString("X-Team=" + r.Header.Get("X-Team"))
				if r.Header.Get("Content-Encoding") != "gzip" {
					io.Copy(&received, r.Body)
				} else if body, err := gzip.NewReader(r.Body); err == nil {
					received.WriteString(" compressed")
					io.Copy(&received, body)
				}
			}))
			defer collector.Close()
			// The SDK reads the environment of the process.
			t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.URL)
			t.Setenv(samplerVariable, "always_on")
			t.Setenv(c.name, c.value)
			logger := hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
			tracer, err := Start(Config{Getenv: os.Getenv, Logger: logger, Node: "n", Version: "v"})
			if tracer == nil {
				t.Fatalf("got no tracer, and the error %v", err)
			}
			_, span := tracer.spans.Start(t.Context(), "a-span")
			span.End()
			if err := tracer.provider.Shutdown(t.Context()); err != nil {
				t.Fatal(err)
			}
			collector.Close() // waits for the handler
			if got := received.String(); !strings.Contains(got, "a-span") || !strings.Contains(got, c.sent) {
				t.Errorf("the collector got %q, want the span and %q", got, c.sent)
			}
			got := log.String()
			if !strings.Contains(got, c.warning) || (c.warning == "" && got != "") || strings.Contains(got, "MARKED") {
				t.Errorf("got the warnings %q, want %q", got, c.warning)
			}
		})
	}
}
