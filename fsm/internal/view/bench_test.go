package view_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
)

var kept any

// BenchmarkCopy measures the cheapest copies of the results that views share with the state. test/arch compares
// them with the time of a request.
func BenchmarkCopy(b *testing.B) {
	const rows = 20
	var table ordered.Tree[[]byte]
	var namespaces namespace.Table
	for i := range rows {
		table = ordered.Put(table, fmt.Sprint(i), make([]byte, 256), 0)
		namespaces = namespaces.Put(namespace.Namespace{ID: fsmtest.NamespaceID(i), Parent: namespace.Root, Path: fmt.Sprint(i, "/")})
	}
	secrets := mount.Mount{Tuning: mount.Tuning{Options: map[string]string{"version": "2"}}}
	devices := audit.Table{Devices: []audit.Device{{Options: map[string]string{"file_path": "audit.log"}}}}
	group := identity.Group{Policies: []string{"a", "b"}}
	customer, plan := budget.Customer{}, budget.Plan{}
	row := lease.Lease{Data: make([]byte, 256)}

	for name, copyResult := range map[string]func(){
		"mount": func() {
			for range 2 { // a read of a secret finds its mount, and then verifies it
				kept = maps.Clone(secrets.Tuning.Options)
			}
		},
		"audit": func() {
			own := audit.Table{Devices: slices.Clone(devices.Devices)}
			own.Devices[0].Options = maps.Clone(own.Devices[0].Options)
			kept = &own
		},
		"filter": func() { kept, _ = filter.Parse(`meta.team == "red"`) },
		"accounts": func() {
			for range rows {
				kept = new(customer)
				kept = new(plan)
			}
		},
		"groups": func() {
			for range 5 {
				own := group
				own.Policies = slices.Clone(own.Policies)
				kept = &own
			}
		},
		"leases": func() {
			for range rows {
				own := row
				own.Data = slices.Clone(own.Data)
				kept = &own
			}
		},
		"namespaces": func() {
			var own namespace.Table
			for _, n := range namespaces.Rows() {
				own = own.Put(*n)
			}
			kept = own
		},
		"table": func() {
			var own ordered.Tree[[]byte]
			for key, value := range ordered.All(table) {
				own = ordered.Put(own, key, slices.Clone(value), 0)
			}
			kept = own
		},
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				copyResult()
			}
		})
	}
}
