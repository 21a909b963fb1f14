package fsm

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/token"
)

var (
	contractStart    = token.InstantOf(time.Unix(1_800_000_000, 0))
	contractRowNames = contractRegistry.RowNames()
)

// contractState is a state from which several histories start.
type contractState struct{ frozen *core.Frozen }

func (s contractState) thaw(t *testing.T) *core.Machine {
	t.Helper()
	m, err := s.frozen.Thaw()
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func (s contractState) after(t *testing.T, log ...Command) contractState {
	t.Helper()
	m := s.thaw(t)
	contractApply(t, m, log...)
	return contractState{m.Freeze()}
}

// contractApply applies one command a second, and fails unless all are accepted.
func contractApply(t *testing.T, m *core.Machine, log ...Command) {
	t.Helper()
	if err := contractTry(m, log...); err != nil {
		t.Fatal(err)
	}
}

func contractTry(m *core.Machine, log ...Command) error {
	for _, c := range log {
		kind, body, err := m.Registry.EncodeCommand(c)
		if err != nil {
			return err
		}
		e := Entry{At: m.Now(contractStart).Add(time.Second), Groups: []Group{{Items: []Item{{Kind: kind, Body: body}}}}}
		results, err := m.Apply(m.Index()+1, AppendEntry(nil, e))
		if err != nil {
			return err
		}
		if r := results[0]; r.Stale || r.Code != 0 && !(r.Code == NotFound && core.TraitsOf(core.Innermost(c)).KeptIfNotFound) {
			return fmt.Errorf("%T: got code %d %q, stale %v; want it accepted", core.Innermost(c), r.Code, r.Message, r.Stale)
		}
	}
	return nil
}

// contractProbe returns the rows that a probe names, and the side of their area. The empty probe reads all areas.
func contractProbe(t *testing.T, m *core.Machine, probe string) (rows string, side core.Side) {
	t.Helper()
	path := strings.Split(probe, ".")
	add := func(row any) error {
		if packed, ok := row.(identity.EntityRow); ok {
			e, _ := m.Identities().Entity(identity.ID(packed.Encoded))
			row = struct {
				identity.Entity
				Groups int
			}{e, len(m.Identities().DirectGroups(&e))}
		}
		v := reflect.ValueOf(row)
		for _, field := range path[1:] {
			if v.IsZero() {
				return nil
			}
			v = reflect.Indirect(v).FieldByName(field)
		}
		if v.IsZero() {
			return nil
		}
		text, err := json.Marshal(v.Interface())
		rows += string(text) + " "
		return err
	}
	read := func(set core.RowSet, of core.Side) {
		if probe != "" && contractRowNames[set.Kind] != path[0] {
			return
		}
		if err := set.Each(add); err != nil {
			t.Fatal(err)
		}
		side = of
	}
	if path[0] == "header" { // no area has this row
		read(core.RowsOf(RowHeader, []HeaderRow{m.Freeze().Header()}), core.Site)
	}
	for _, a := range m.Areas.All {
		for _, set := range a.Freeze(m).Rows() {
			read(set, a.BelongsTo())
		}
	}
	return rows, side
}
