package core_test

import (
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/wrapping"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
)

func TestWrappersNestInOneOrder(t *testing.T) {
	wrap := func(outer, inner core.Kind) error {
		_, body, err := fsmtest.Registry.EncodeCommand(fsmtest.Filled(inner))
		if err != nil {
			t.Fatal(err)
		}
		body, err = core.EncMode.Marshal(map[core.Kind]core.Command{
			core.KindForRequest: &core.ForRequest{Request: "r", Inner: inner, Body: body},
			wrapping.KindWrap:   &wrapping.Wrap{Inner: inner, Body: body},
			core.KindOnce:       &core.Once{Inner: inner, Body: body},
			core.KindByBatch:    &core.ByBatch{Inner: inner, Body: body},
		}[outer])
		if err != nil {
			t.Fatal(err)
		}
		_, err = fsmtest.Registry.DecodeCommand(outer, body)
		return err
	}
	mayContain := map[core.Kind][]core.Kind{
		core.KindForRequest: {wrapping.KindWrap, core.KindOnce, core.KindByBatch},
		wrapping.KindWrap:   {core.KindOnce, core.KindByBatch},
		core.KindOnce:       nil,
		core.KindByBatch:    nil,
	}
	for outer, allowed := range mayContain {
		for inner := range mayContain {
			if err, want := wrap(outer, inner), slices.Contains(allowed, inner); (err == nil) != want {
				t.Errorf("kind %d inside of kind %d: error %v, want accepted %v", inner, outer, err, want)
			}
		}
	}
}
