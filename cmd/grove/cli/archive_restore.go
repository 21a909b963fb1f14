package cli

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/fsm"
)

// momentFlags name a moment of the archive. The server checks their values.
type momentFlags struct {
	command         *cobra.Command
	time, before    string
	index, timeline uint64
}

func (f *momentFlags) register(c *cobra.Command, withRequest bool) {
	f.command = c
	c.Flags().StringVar(&f.time, "time", "", "the moment: a time such as 2027-03-01T14:30:00Z, or an age such as 15m")
	if withRequest {
		c.Flags().StringVar(&f.before, "before", "",
			"the moment: just before the request with this ID in the list of grove undo or in the audit log, which is undone")
	}
	c.Flags().Uint64Var(&f.index, "index", 0, "the moment: just after the log entry with this index")
	c.Flags().Uint64Var(&f.timeline, "timeline", 0, "look for the moment in this timeline, and not in the newest one")
}

// addTo adds the flags that were given, also empty ones, so that the server refuses an unset variable.
func (f *momentFlags) addTo(body map[string]any) {
	if age, err := time.ParseDuration(f.time); err == nil && age > 0 {
		f.time = time.Now().Add(-age).UTC().Format(time.RFC3339Nano)
	}
	for name, v := range map[string]any{"time": f.time, "before": f.before, "index": f.index, "timeline": f.timeline} {
		if f.command.Flags().Changed(name) {
			body[name] = v
		}
	}
}

// replay sends a request for which the server replays the archive.
func (s *session) replay(action, route string, body map[string]any) (*client.Response, error) {
	s.client.ExtendTimeout(fsm.ReplayTimeout)
	return s.put(action, archivePath+route, body)
}

// archiveRestore holds the flags of `grove operator archive restore`.
type archiveRestore struct {
	planFlags
	ignoreArchive             ignoreArchiveFlag
	moment                    momentFlags
	access                    accessFlags
	undo, revertPlugins       nameList
	listFrom                  string
	end, allowGaps, force     bool
	holdAgain                 bool
	revertRules, keepUnlisted bool
}

// nameList is a flag that may be repeated, and takes names with commas. Unlike a string slice of pflag, it
// keeps an empty value, which usually comes from an unset variable.
type nameList []string

func (l *nameList) String() string { return strings.Join(*l, ",") }
func (*nameList) Type() string     { return "stringSlice" }

func (l *nameList) Set(text string) error {
	*l = append(*l, strings.Split(text, ",")...)
	return nil
}

func newArchiveRestore(env *process.Env) *cobra.Command {
	f := &archiveRestore{}
	c := clientCommand(env, "restore [LOCATION]", "Restore the state of the cluster to a moment",
		cobra.MaximumNArgs(1), f.run)
	c.Long = "Replace the state of the running cluster with that at a moment of the archive. " +
		"Everything that was created or written later is lost, but stays in the archive. " +
		"Later revocations, rotations, disables, changed credentials and spent uses stay in effect, " +
		"unless -undo names them. So do renewals and the passwords of databases. " +
		"At a terminal, the command shows its plan and asks once. To take back one request, use `grove undo`. " +
		"On a new cluster, name the location of the archive and its keys, and add -force. " + locationHelp
	f.moment.register(c, true)
	f.access.register(c)
	f.ignoreArchive.register(c)
	c.Flags().BoolVar(&f.end, "end", false, "the moment: the end of the archive, or of -timeline")
	c.Flags().Var(&f.revertPlugins, "revert-plugin", revertPluginHelp)
	c.Flags().Var(&f.undo, "undo",
		"undo the later changes with this name, request ID or caller's accessor; may be repeated")
	c.Flags().BoolVar(&f.allowGaps, "allow-gaps", false, "go on if the archive lacks some writes after the moment")
	c.Flags().BoolVar(&f.revertRules, "revert-rules", false,
		"go on although that undoes later edits of policies, roles and groups, which may have taken access away")
	c.Flags().StringVar(&f.listFrom, "list-from", "", "in a dry run, list the later changes from the one with this name on")
	c.Flags().BoolVar(&f.holdAgain, "hold-again", false, "accept that this restore brings back changes that an earlier one undid")
	c.Flags().BoolVar(&f.keepUnlisted, "keep-unlisted", false,
		"go on although more later changes stay in effect than the dry run lists")
	c.Flags().BoolVar(&f.force, "force", false, "allow the archive of another cluster")
	f.planFlags.register(c)
	return c
}

func (f *archiveRestore) run(s *session, args []string) error {
	if slices.Contains(f.undo, "") {
		return errors.New("-undo is empty: give the name of a change, the ID of a request or an accessor")
	}
	body, err := f.access.fields(s, args)
	if err != nil {
		return err
	}
	f.moment.addTo(body)
	body["end"], body["allow_gaps"], body["force"], body["dry_run"] = f.end, f.allowGaps, f.force, f.dryRun
	body["revert_rules"], body["keep_unlisted"], body["hold_again"] = f.revertRules, f.keepUnlisted, f.holdAgain
	if s.flags.Changed("list-from") {
		body["list_from"], f.details = f.listFrom, true
	}
	if len(f.revertPlugins) > 0 {
		body["revert_plugins"] = f.revertPlugins
	}
	if f.rehearsal { // an earlier release refuses the field
		body["rehearsal"] = true
	}
	if f.takeOver {
		body["take_over"] = true
	}
	if len(f.undo) > 0 {
		body["undo"] = f.undo
	}
	if f.showsPlan(s) {
		_, err := s.planMomentRestore(body, false)
		return err
	} else if f.asks(s) {
		if err := s.confirmMomentRestore(body); err != nil {
			return err
		}
	}
	a, err := s.replay("restoring from the archive", "restore", f.ignoreArchive.addTo(body))
	if err != nil {
		return err
	}
	return s.finishRestore(a)
}

// planMomentRestore sends a dry run, and prints its plan.
func (s *session) planMomentRestore(body map[string]any, asks bool) (restorePlan, error) {
	s.client.ExtendTimeout(fsm.ReplayTimeout)
	a, err := s.client.ForPreparation().Call(s.ctx, http.MethodPut, archivePath+"restore", nil, body)
	if err != nil {
		return restorePlan{}, fmt.Errorf("error planning the restore: %w", err)
	}
	return s.showPlan(a, asks)
}

// confirmMomentRestore shows the plan and asks. A yes adds the fields to body that accept the risks of that plan.
func (s *session) confirmMomentRestore(body map[string]any) error {
	preview := maps.Clone(body)
	preview["dry_run"], preview["allow_gaps"] = true, true
	plan, err := s.planMomentRestore(preview, true)
	if err != nil {
		return err
	}
	for _, field := range plan.Needs {
		body[field] = true
	}
	return s.confirmRestore()
}

var laterChangeColumns = []column{
	{"Name", "name"}, {"Time", "time"}, {"Kind", "kind"}, {"Target", "target"}, {"Tokens", "tokens"},
	{"Undone", "undone"}, {"Request", "request_id"}, {"Caller", "caller"},
}

func newArchiveDrill(env *process.Env) *cobra.Command {
	var moment momentFlags
	var access accessFlags
	var allObjects, status bool
	var every time.Duration
	c := clientCommand(env, "drill [LOCATION]", "Restore the archive into a temporary replica, and verify it",
		cobra.MaximumNArgs(1), func(s *session, args []string) error {
			body, err := access.fields(s, args)
			if err != nil {
				return err
			}
			moment.addTo(body)
			schedules := s.flags.Changed("every")
			switch {
			case (status || schedules) && len(body) > 0, status && schedules:
				return errors.New("-status and -every exclude each other, a moment and a location")
			case status:
				return s.printDrills()
			case schedules:
				return s.scheduleDrills(every, allObjects)
			}
			body["all_objects"] = allObjects
			return s.drill(body)
		})
	c.Long = "Restore the end of the archive, or a moment, beside the state of the node that answers. " +
		"Check the invariants and the state hash, decrypt all KV secrets, and report the time. " +
		"The cluster goes on serving. The exit code is 2 if the drill fails. " +
		"Without a location, the archive is that of this cluster. " + locationHelp
	moment.register(c, false)
	access.register(c)
	c.Flags().BoolVar(&allObjects, "all-objects", false, "also read and authenticate all older objects of the archive")
	c.Flags().DurationVar(&every, "every", 0, "let the leader run a drill at this interval; 0 ends the schedule")
	c.Flags().BoolVar(&status, "status", false, "show the schedule and the last result, and run no drill")
	return c
}

func (s *session) drill(body map[string]any) error {
	a, err := s.replay("running a drill", "drill", body)
	if err != nil {
		return err
	}
	if err := s.print.Response(a); err != nil || a.Data()["ok"] == true {
		return err
	}
	return process.Exit(2, errors.New("the drill has failed"))
}

func (s *session) scheduleDrills(every time.Duration, allObjects bool) error {
	r := request{action: "scheduling the drills", method: http.MethodDelete, path: archivePath + "drill-schedule"}
	done := "No drills are scheduled."
	if every != 0 {
		r.method, r.body = http.MethodPut, map[string]any{"interval": every.String(), "all_objects": allObjects}
		done = fmt.Sprintf("The leader runs a drill every %s.", every)
	}
	if _, err := s.do(r); err != nil {
		return err
	}
	return s.printLine("Success! %s", done)
}

// printDrills prints the schedule, and for a person only the last result.
func (s *session) printDrills() error {
	a, err := s.get("reading the drills", archivePath+"drill")
	if err != nil {
		return err
	}
	if data := a.Data(); s.print.ForHumans() {
		last, _ := data["last_drill"].(map[string]any)
		good, _ := data["last_good_drill"].(map[string]any)
		for name, v := range last {
			data["last_"+name] = v
		}
		data["last_good_drill"] = good["start"]
		delete(data, "last_drill")
	}
	return s.print.Response(a)
}
