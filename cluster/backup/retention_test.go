package backup

import (
	"slices"
	"testing"
)

func TestRetentionGoesByTheLogAndSparesALostHistory(t *testing.T) {
	want := []string{
		"a-b-20370101T000000.000000000Z-9-0123456789ab.snap",
		"a-b-19700101T000000.000000000Z-10-0123456789ab.snap",
		"a-b-20270102T000000.000000000Z-12-0123456789ab.snap",
	}
	files := append(slices.Sorted(slices.Values(want)), "a-b-20270101T000000.000000000Z-13-0123456789ab.snap")
	if got := replaceable(files, func(name string) string { return name }, 12); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
