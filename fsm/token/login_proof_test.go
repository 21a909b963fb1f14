package token

import (
	"maps"
	"slices"
	"testing"
)

func TestProofSurvivesPacking(t *testing.T) {
	methods, metadata := []string{"a", "3,b"}, map[string]string{"tenant": "1,a", "empty": ""}
	want := Proof{Mount: "auth_jwt_1", GroupSource: "/groups", Methods: PackTexts(methods), Metadata: PackPairs(metadata), InMeta: true}
	got := want.Pack().Unpack()
	if got != want || !slices.Equal(slices.Collect(got.Methods.All), methods) || !maps.Equal(maps.Collect(got.Metadata.All), metadata) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if value, ok := got.Metadata.Get("1,a"); ok {
		t.Errorf("a value was found as a key, with the value %q", value)
	}
	if packed := (Proof{}).Pack(); packed != EmptyProof {
		t.Errorf("the zero proof is packed as %q, want %q", packed, EmptyProof)
	}
}
