package acl

import (
	"reflect"
	"testing"

	"github.com/tokengrove/grove/fsm/policy"
)

func TestWrappingPolicyIsItsText(t *testing.T) {
	want, err := Parse(policy.Wrapping, WrappingPolicyText)
	if got := WrappingPolicy(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want the result of parsing its text: %+v, %v", got, want, err)
	}
}
