package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// module is the import path of the repository, followed by a slash.
const module = "github.com/tokengrove/grove/"

// bug is a planted bug: a change to the source of the server that a chaos run must detect.
type bug struct {
	name, what string
	// promises are the promises that the bug can break. The run must report at least one of them.
	promises []string
	edits    []edit
}

// edit replaces text that occurs exactly once in a file of the repository.
type edit struct{ file, old, new string }

var bugs = []bug{
	{"running-round", "a read uses a read index that was requested before the read arrived", []string{"P3", "P4", "P6", "lin", "lost"}, []edit{
		{"cluster/task/coalescer.go", "\t\tq.next = nil\n\t\tif r == nil {", "\t\tif r == nil {"},
		{"cluster/task/coalescer.go", "\t\tclose(r.done)\n", "\t\tq.mu.Lock()\n\t\tq.next = nil\n\t\tq.mu.Unlock()\n\t\tclose(r.done)\n"},
	}},
	{"stale-index", "a read waits for an index that is three entries old", []string{"P3", "P4", "P6", "lin", "lost"}, []edit{
		{"cluster/node.go", "err = n.WaitIndex(ctx, index)", "err = n.WaitIndex(ctx, index-min(index, 3))"},
	}},
	{"no-barrier", "reads have no barrier", []string{"P3", "P4", "P6", "lost", "lin"}, []edit{
		{"cluster/node.go", "index, err := n.reads.readIndex(ctx)", "index, err := uint64(0), error(nil)"},
	}},
	{"local-denial", "a follower refuses a request without a barrier", []string{"lost"}, []edit{
		{"httpapi/pipeline.go", "!rq.NeedsBarrier(err)", "true"},
	}},
	{"early-ack", "a revocation is answered before it is committed", []string{"P3", "P4"}, []edit{
		{"cluster/propose/proposer.go", "\tp.inflight <- inflightEntry{batch, ", `	for i, s := range batch {
		results, all := make([]fsm.Result, len(s.group.Items)), true
		for j, it := range s.group.Items {
			results[j] = fsm.Result{Count: 1, Index: r.LastIndex()}
			all = all && it.Kind == (&fsm.RevokeToken{}).Kind()
		}
		if all {
			s.done <- replica.ApplyResult{Results: results}
			batch[i] = &submission{group: s.group, size: s.size, done: make(chan replica.ApplyResult, 1)}
		}
	}
	p.inflight <- inflightEntry{batch, `},
	}},
	{"revoke-alone", "a revocation leaves the descendants alive", []string{"P3", "P4"}, []edit{
		{"fsm/token_revoke.go", "m.tokens.endTree(ref, EventTokenRevoked, causeRequest)", "m.tokens.forest.RevokeOrphan(ref)"},
	}},
	{"prefix-below", "revoke-prefix misses the tokens at the prefix itself", []string{"P3", "P4"}, []edit{
		{"fsm/token_revoke.go", "\tm.leases.revokeBelow(path, false)\n\treturn Result{Count: m.revokeTokensBelow(path)}", "\treturn Result{Count: m.tokens.forest.RevokePrefix(path + \"/\")}"},
	}},
	{"quota-ignores-existing", "a new lease count quota does not count the tokens that exist", []string{"P15"}, []edit{
		{"fsm/lease_quota_counts.go", "\tc.visit(r, recountTokenStep, recountLeaseStep)\n", ""},
	}},
	{"overlap-never-ends", "the previous key of a rotated token keeps working", []string{"rotation"}, []edit{
		{"fsm/token_rotation.go", "key == r.Previous && r.Overlaps(now)", "key == r.Previous"},
	}},
	{"filter-only-counts", "a revocation by filter reports its matches and leaves them alive", []string{"P3", "P4"}, []edit{
		{"fsm/revoke_by_filter.go", "\tm.tokens.forest.SetRevocations().Add(revoked)\n", ""},
	}},
	{"child-of-the-dead", "a creation that comes after its parent's death is accepted", []string{"P3", "P4"}, []edit{
		{"fsm/idempotency_keys.go", "\tcase rec.Accessor == \"\":\n", "\tcase rec.Accessor == \"\":\n\t\treturn m.applyCommand(c.command)\n\tcase false:\n"},
		{"fsm/apply.go", "\tif ref == 0 || !m.tokens.forest.Alive(ref, m.meta.at) {\n\t\treturn nil, new(refuse(Forbidden", `	if ref == 0 || !m.tokens.forest.Alive(ref, m.meta.at) {
		if create, ok := c.(*CreateToken); ok {
			create.Token.Parent = token.Hash{}
			return nil, nil
		}
		return nil, new(refuse(Forbidden`},
	}},
	{"twice-on-resend", "a resent command is applied again", []string{"P1", "P2", "P5", "lin", "lost"}, []edit{
		{"fsm/session.go", "r, ok := s.results[seq]; ok {", "r, ok := s.results[seq]; ok && false {"},
	}},
	{"renumber-on-resend", "a resent command gets a new sequence number", []string{"P1", "P2", "P5", "lin", "lost"}, []edit{
		{"cluster/propose/session.go", "fresh := numbered == fsm.SessionID{}", "fresh := true"},
	}},
	{"free-read", "a read by a limited token is not charged", []string{"P1"}, []edit{
		{"httpapi/charge_use.go", "\tr, err := rq.Propose(&fsm.UseToken{", "\tif rq.Outcome.Decided = true; rq.Outcome.Decided {\n\t\treturn nil\n\t}\n\tr, err := rq.Propose(&fsm.UseToken{"},
	}},
	{"last-use-again", "a token whose uses are gone is served", []string{"P1"}, []edit{
		{"fsm/apply.go", "if charged.UsesLeft > 0 {", "if true {"},
	}},
	{"uses-restored", "a snapshot brings uses back", []string{"P1", "P6", "lin"}, []edit{
		{"fsm/restorer.go", "\tif err := r.forest.Add(*row)", "\trow.Record.UsesLeft = row.Record.NumUses\n\tif err := r.forest.Add(*row)"},
	}},
	{"late-deadline", "a token lives ten times its TTL", []string{"P9"}, []edit{
		{"fsm/token_create.go", "return at.Add(rec.TTL)", "return at.Add(10 * rec.TTL)"},
	}},
	{"no-patience", "a node without a leader refuses at once", []string{"P10"}, []edit{
		{"cluster/leadership/wait.go", "l.cfg.Replica.Err() != nil || l.IsRemoved()", "true"},
	}},
	{"stale-after-restart", "a restarted follower takes a heartbeat for a current state, and waits for its entries", []string{"stale"}, []edit{
		{"cluster/freshness.go", "\treturn n.freshness.age(time.Now())\n", `	if r := n.raft.Get(); r != nil && r.State().String() == "Follower" && !r.LastContact().IsZero() {
		return time.Since(r.LastContact())
	}
	return n.freshness.age(time.Now())
`},
		{"cluster/rafttransport/reconnect.go", "\tfor w.replicating(id, term) {\n", "\tfor false {\n"},
	}},
	{"lock-only-at-the-edge", "apply accepts the write of a locked token from a node that does not know the lock yet", []string{"lock"}, []edit{
		{"fsm/token_lock.go", "len(locks) > 0 && !traitsOf(c).allowsLocked", "false"},
	}},
	{"lock-spares-descendants", "a lock ignores its option to cover descendants", []string{"lock"}, []edit{
		{"httpapi/searchapi/lock.go", `rq.Fields.Boolean("descendants")`, "false"},
	}},
	{"disable-spares-children", "a disabled entity loses only the tokens of its logins", []string{"disabled"}, []edit{
		{"fsm/token_entity.go", "s := a.store.Standing(id); s != identity.Active {", `s := a.store.Standing(id); s != identity.Active && l.Mount != "" {`},
	}},
	{"first-logins-race", "apply accepts a first login although another one has made the entity meanwhile", []string{"entity"}, []edit{
		{"fsm/entity_login.go", "case !a.store.Expects(c, &outcome):", "case false:"},
	}},
	{"budget-checked-early", "only the node that receives a request checks whether its budget is empty", []string{"P12"}, []edit{
		{"fsm/token_budget_spending.go", "short := chain.Short(cost); short != nil {", "short := chain.Short(cost); false {"},
	}},
	{"repeat-charged", "a gateway's repeat of a check consumes another use", []string{"P2", "lin", "lost"}, []edit{
		{"fsm/token_charge.go", "case ts.receipts.Has(c.Key, x.at):", "case false:"},
	}},
	{"repeat-ended-by-others", "the revocation of any path ends a gateway's repeats of a last use", []string{"repeat"}, []edit{
		{"fsm/token_revoke.go", "m.tokens.revokeUsedUp(RecentRevocation{Prefix: path})", "m.tokens.receipts.RevokeAll()"},
	}},
	{"restore-lifts-locks", "a restore deletes the locks that were created after its backup", []string{"lock"}, []edit{
		{"fsm/token_lock.go", "\t\tts.keepLocks(&mg.present.tokens, &mg.kept)\n", ""},
	}},
	{"restore-keeps-tokens", "a restore reports success and leaves the tokens as they are", []string{"restore"}, []edit{
		{"cluster/backup/restore.go", "\tc, image, err := svc.mergeRestored(m, force)\n", `	c, image, err := svc.mergeRestored(m, force)
	if err == nil {
		return c, nil
	}
`},
	}},
	{"move-in-two-steps", "a folder is moved by a copy and a deletion", []string{"kv"}, []edit{
		{"httpapi/kvapi/folder.go", "\t\t_, err = rq.Propose(c)\n", `		if move, ok := c.(*fsm.CopySecrets); ok && move.Move {
			move.Move = false
			if _, err = rq.Propose(move); err != nil {
				return nil, err
			}
			c = &fsm.DeleteSecrets{Caller: move.Caller, Path: move.From, Names: sum.Names}
		}
		_, err = rq.Propose(c)
`},
	}},
}

// overlay writes the changed files to dir. It returns the file for `go build -overlay`, which
// compiles them instead of the originals.
func overlay(dir string, edits []edit) (string, error) {
	gomod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("looking for the root of the repository: %w", err)
	}
	root := filepath.Dir(strings.TrimSpace(string(gomod)))
	replace := map[string]string{}
	for _, e := range edits {
		file := filepath.Join(root, filepath.FromSlash(e.file))
		if replace[file] == "" {
			replace[file] = file
		}
		text, err := os.ReadFile(replace[file])
		if err != nil {
			return "", err
		}
		if n := strings.Count(string(text), e.old); n != 1 {
			return "", fmt.Errorf("%s contains %d times, not once: %q", e.file, n, e.old)
		}
		changed := filepath.Join(dir, strings.ReplaceAll(e.file, "/", "_"))
		if err := os.WriteFile(changed, []byte(strings.Replace(string(text), e.old, e.new, 1)), 0o600); err != nil {
			return "", err
		}
		replace[file] = changed
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, list, 0o600)
}
