package tracing

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	sdk "go.opentelemetry.io/otel/sdk/trace"
)

// maxQueuedSpans bounds the sizes for which the SDK allocates memory at the start.
const maxQueuedSpans = 1 << 20

// tuning holds the variables that decide neither where spans go nor how many requests are traced. An invalid one
// is ignored, and tracing stays on. The values replace those that the SDK reads, which panics at a negative size.
type tuning struct {
	gzip                                 bool
	timeout, exportTimeout, delay        time.Duration
	queueSize, batchSize                 int
	attributeCount, attributeValueLength int
}

// readTuning also returns a warning for each mistake. No warning quotes a value, because it may be a secret.
func readTuning(getenv func(string) string) (t tuning, warnings []string) {
	number := func(unit string, least, most, fallback int, names ...string) int {
		for _, name := range names {
			text := trimValue(getenv(name))
			if n, err := strconv.Atoi(text); err == nil && n >= least && n <= most {
				return n
			} else if text != "" {
				warnings = append(warnings, fmt.Sprintf("%s: want a number of %s from %d to %d, without a unit",
					name, unit, least, most))
			}
		}
		return fallback
	}
	duration := func(least, fallback int, names ...string) time.Duration {
		return time.Duration(number("milliseconds", least, math.MaxInt32, fallback, names...)) * time.Millisecond
	}
	t.timeout = duration(0, 10_000, exporterNames("TIMEOUT")...)
	t.exportTimeout = duration(0, sdk.DefaultExportTimeout, "OTEL_BSP_EXPORT_TIMEOUT")
	t.delay = duration(1, sdk.DefaultScheduleDelay, "OTEL_BSP_SCHEDULE_DELAY")
	t.queueSize = number("spans", 1, maxQueuedSpans, sdk.DefaultMaxQueueSize, "OTEL_BSP_MAX_QUEUE_SIZE")
	t.batchSize = number("spans", 1, maxQueuedSpans, sdk.DefaultMaxExportBatchSize, "OTEL_BSP_MAX_EXPORT_BATCH_SIZE")
	if t.batchSize > t.queueSize {
		t.batchSize = min(sdk.DefaultMaxExportBatchSize, t.queueSize)
	}
	t.attributeCount = number("attributes", -1, math.MaxInt32, sdk.DefaultAttributeCountLimit,
		"OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT", "OTEL_ATTRIBUTE_COUNT_LIMIT")
	t.attributeValueLength = number("characters", -1, math.MaxInt32, sdk.DefaultAttributeValueLengthLimit,
		"OTEL_SPAN_ATTRIBUTE_VALUE_LENGTH_LIMIT", "OTEL_ATTRIBUTE_VALUE_LENGTH_LIMIT")

	compression := exporterName(getenv, "COMPRESSION")
	switch strings.ToLower(trimValue(getenv(compression))) {
	case "gzip":
		t.gzip = true
	case "", "none":
	default:
		warnings = append(warnings, compression+": want gzip or none")
	}
	hasName := func(name, _ string) bool { return name != "" }
	if err := checkPairs(getenv("OTEL_RESOURCE_ATTRIBUTES"), hasName); err != nil {
		warnings = append(warnings, "OTEL_RESOURCE_ATTRIBUTES: "+err.Error())
	}
	return t, warnings
}

func (t tuning) batchOptions() []sdk.BatchSpanProcessorOption {
	return []sdk.BatchSpanProcessorOption{
		sdk.WithBatchTimeout(t.delay), sdk.WithExportTimeout(t.exportTimeout),
		sdk.WithMaxQueueSize(t.queueSize), sdk.WithMaxExportBatchSize(t.batchSize),
	}
}

func (t tuning) spanLimits() sdk.SpanLimits {
	limits := sdk.NewSpanLimits()
	limits.AttributeCountLimit = t.attributeCount
	limits.AttributeValueLengthLimit = t.attributeValueLength
	return limits
}
