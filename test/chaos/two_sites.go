package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/tokengrove/grove/test/chaos/compose"
	"github.com/tokengrove/grove/test/chaos/sites"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/internal/planted"
)

// siteBugs are the planted bugs that the loss of a site must reveal.
var siteBugs = []bug{
	{"slow-shipper", "the leader ships its log once a minute", []string{sites.Loss}, []edit{
		{"cluster/archiver/term.go", "			return t.follower.checkUnlocked(ask.root)\n		})\n", `			return t.follower.checkUnlocked(ask.root)
		})
		if PLANTED && t.shipper != nil && t.status.Error == "" {
			task.Sleep(ctx, time.Minute)
		}
`},
	}},
	{"frozen-copy", "the nodes of a standby never extend their copies", []string{sites.Copy}, []edit{
		{"cluster/archiver/copy_keeper.go", `if k.id != "" {`, `if k.id != "" && !(PLANTED && k.last.Timeline != 0) {`},
	}},
	{"keyless-promotion", "a promotion forgets the seal key of the primary", []string{sites.Promotion, sites.Loss}, []edit{
		{"cluster/internal/keys/seal_key_rotation.go", "keys.Others = slices.Concat(keys.Others, given)", `if !PLANTED {
		keys.Others = slices.Concat(keys.Others, given)
	}`},
	}},
	{"no-successor", "a primary overlooks the claims of its successor", []string{sites.Promotion, sites.Fence}, []edit{
		{"cluster/archive/claim.go", "	case cluster == t.Cluster:\n", "	case cluster == t.Cluster || PLANTED && since >= t.Since:\n"},
		{"cluster/archive/claim.go", "	if later.Cluster != \"\" {\n", "	if later.Cluster != \"\" && !PLANTED {\n"},
	}},
	{"blind-return", "a primary that cannot read the archive serves", []string{sites.Fence}, []edit{
		{"cluster/archiver/fence.go", "case !c.HasStandby || l.clears(c, resumed):",
			"case PLANTED || !c.HasStandby || l.clears(c, resumed):"},
	}},
	{"busy-standby", "a replaced primary revokes leases", []string{sites.Inert}, []edit{
		{"cluster/archiver/fence.go", "(s.CheckServing(ctx) == nil) != serving", "(PLANTED || s.CheckServing(ctx) == nil) != serving"},
	}},
	{"hasty-demotion", "a demoted primary does not ship the rest of its log", []string{sites.Switch}, []edit{
		{"cluster/archiver/shipper.go", "	err := sh.attempt(ctx, c)\n", `	if PLANTED && c.Role == fsm.RoleDemoting {
		return sh.svc.changeRole(ctx, c, fsm.RoleStandby)
	}
	err := sh.attempt(ctx, c)
`},
	}},
	{"writing-standby", "a standby serves clients", []string{sites.Fence}, []edit{
		{"cluster/archiver/fence.go", "	if c.Role != fsm.RolePrimary {\n", `	if PLANTED && c.Role == fsm.RoleStandby {
		return nil
	} else if c.Role != fsm.RolePrimary {
`},
	}},
}

// siteControl is the run without an active bug.
var siteControl = bug{name: "control", what: "without a bug"}

// siteRuns returns the runs among which -only selects.
func siteRuns() []bug { return append([]bug{siteControl}, siteBugs...) }

// loseSite plays the loss of a site. With -planted, it then repeats that with each selected bug.
func loseSite(ctx context.Context, o options, out io.Writer) (good bool, err error) {
	dir, remove, err := folder(o)
	if err != nil {
		return false, err
	}
	if o.planted.run {
		o.binary, err = plantedServer(o, dir, siteBugs)
	} else if o.binary == "" {
		o.binary, err = grovetest.Build(dir)
	}
	if err != nil {
		return false, err
	}
	runs := []bug{siteControl}
	if o.planted.run {
		runs = o.planted.selected(siteRuns())
	}
	good = true
	for _, b := range runs {
		fmt.Fprintf(out, "%s: %s\n", b.name, b.what)
		err := playSites(ctx, o, b.name, filepath.Join(dir, b.name), out)
		v, broken := errors.AsType[*sites.Violation](err)
		switch {
		case err != nil && !broken || ctx.Err() != nil:
			return false, fmt.Errorf("%w\nlogs: %s", errors.Join(err, ctx.Err()), dir)
		case err == nil && b.promises == nil:
			fmt.Fprintln(out, "  every promise held")
		case err == nil:
			good = false
			fmt.Fprintln(out, "  **NOT FOUND**")
		case slices.Contains(b.promises, v.Promise):
			fmt.Fprintf(out, "  found by %v\n", v)
		default:
			good = false
			fmt.Fprintf(out, "  **BROKEN**: %v\n", v)
		}
	}
	if good {
		remove()
	} else {
		fmt.Fprintf(out, "logs: %s\n", dir)
	}
	return good, nil
}

// playSites runs the scenario on two new clusters of three containers, with the named bug active.
func playSites(ctx context.Context, o options, bug, dir string, out io.Writer) (err error) {
	root, err := repositoryRoot()
	if err != nil {
		return err
	}
	var clusters []sites.Cluster
	for _, name := range []string{"a", "b"} {
		cfg := compose.Config{
			Root: root, Size: 3, Logs: filepath.Join(dir, name), Binary: o.binary,
			Env: map[string]string{planted.Variable: bug},
		}
		if err := os.MkdirAll(cfg.Logs, 0o700); err != nil {
			return err
		}
		c, newErr := compose.New(cfg)
		if newErr != nil {
			return newErr
		}
		defer func() { err = errors.Join(err, c.Stop()) }()
		clusters = append(clusters, c)
	}
	return sites.Run(ctx, clusters[0], clusters[1], o.binary, func(format string, args ...any) {
		fmt.Fprintf(out, "  "+format+"\n", args...)
	})
}
