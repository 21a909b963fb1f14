package overview

import (
	"encoding/json"
	"testing"
)

func TestNodesThatNeedAnUpgrade(t *testing.T) {
	const state = `{"servers": {
		"first": {"max_cluster_version": 0}, "old": {"max_cluster_version": 3},
		"new": {"max_cluster_version": 4}, "silent": {"max_cluster_version": null}
	}}`
	var d cluster
	if err := json.Unmarshal([]byte(state), &d.Health.Data); err != nil {
		t.Fatal(err)
	}
	for _, row := range d.Nodes() {
		if want := row.ID == "first" || row.ID == "old"; row.NeedsUpgrade != want {
			t.Errorf("%s: NeedsUpgrade is %v, want %v", row.ID, row.NeedsUpgrade, want)
		}
	}
}
