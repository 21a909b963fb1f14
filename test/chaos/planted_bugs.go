package main

// bug is a planted bug: a change to the source of the server that a chaos run must detect.
type bug struct {
	name, what string
	// promises are the promises that the bug can break. The run must report at least one of them.
	promises []string
	edits    []edit
}

// edit has the arguments of planted.Overlay.Edit.
type edit struct{ file, old, new string }

// spellBugs show only in a sick spell, which needs containers.
var spellBugs = []bug{
	{"slow-leader-stays", "a leader with a slow disk does not hand over", []string{"P20"}, []edit{
		{"cluster/internal/leader/transfer.go", "if !lt.mu.TryLock() {", "if PLANTED || !lt.mu.TryLock() {"},
	}},
}

// runningRound shows most often at a distant node, whose read index takes a round trip. Between processes, a whole
// write must fit into the request for a read index.
var runningRound = bug{"running-round", "a read uses a read index that was requested before the read arrived", []string{"P3", "P4", "P6", "lin", "lost"}, []edit{
	{"cluster/task/coalescer.go", "\tq.next = nil\n", "\tif !PLANTED {\n\t\tq.next = nil\n\t}\n"},
	{"cluster/task/coalescer.go", "\tclose(r.done)\n", "\tif PLANTED {\n\t\tq.next = nil\n\t}\n\tclose(r.done)\n"},
	{"cluster/task/coalescer.go", "q.overlaps = true", "q.overlaps = !PLANTED"},
}}

// regionBugs show at a distant node.
var regionBugs = []bug{
	runningRound,
	{"local-outlasts-bound", "a local listener answers for half as long again as max_stale_age", []string{"stale"}, []edit{
		{"httpapi/local_answers.go", "{ return age <= ro.maxStaleAge }", `{
	if PLANTED {
		age -= ro.maxStaleAge / 2
	}
	return age <= ro.maxStaleAge
}`},
	}},
	{"overlap-answers-late-reads", "while read indexes overlap, a read uses one that was requested before it arrived", []string{"P3", "P4", "P6", "lin", "lost"}, []edit{
		{"cluster/task/coalescer.go", "\toverlaps bool\n", "\toverlaps bool\n\toldest *coalescedRequest // PLANTED\n"},
		{"cluster/task/coalescer.go", "\tif q.next == nil {\n\t\tq.next = &", `	if r := q.oldest; PLANTED && r != nil && q.running > 1 {
		q.mu.Unlock()
		<-r.done
		return r.index, r.err
	}
	if q.next == nil {
		q.next = &`},
		{"cluster/task/coalescer.go", "\tbegan := q.pace.Start()\n", "\tif PLANTED && q.oldest == nil {\n\t\tq.oldest = r\n\t}\n\tbegan := q.pace.Start()\n"},
		{"cluster/task/coalescer.go", "\tq.pace.Finish(began)\n", "\tif PLANTED && q.oldest == r {\n\t\tq.oldest = nil\n\t}\n\tq.pace.Finish(began)\n"},
	}},
}

var bugs = []bug{
	{"late-moment", "a restore from the archive applies one entry too many", []string{"archive"}, []edit{
		{"cluster/archive/timeline.go", "return t.Index != 0 && index > t.Index ||", `if PLANTED {
		index--
	}
	return t.Index != 0 && index > t.Index ||`},
	}},
	{"child-sheds-binding", "a token gets only the constraints that its creator asks for", []string{"P23"}, []edit{
		{"httpapi/tokenapi/create_constraints.go", "if d.asked.Binding.IsZero() {", "if !PLANTED && d.asked.Binding.IsZero() {"},
		{"fsm/forest/constraints.go", "\tif !found {", "\tif PLANTED || !found {"}, // or the nodes would stop at a restore
		{"fsm/internal/core/token_create.go", "\tif rec.Constraints, err = inherited.Derive(", "\tif PLANTED {\n\t\tinherited = \"\"\n\t}\n\tif rec.Constraints, err = inherited.Derive("},
	}},
	{"secret-id-hides-thief", "the login with a secret ID does not continue its origin", []string{"P22"}, []edit{
		{"httpapi/mounts/login_origin.go", `if l.Origin == "" &&`, `if (PLANTED || l.Origin == "") &&`},
	}},
	runningRound,
	{"stale-index", "a read waits for an index that is three entries old", []string{"P3", "P4", "P6", "lin", "lost"}, []edit{
		{"cluster/read.go", "err = n.waitIndexUnless(ctx, index, n.checkReplication)", `if PLANTED {
			index -= min(index, 3)
		}
		err = n.waitIndexUnless(ctx, index, n.checkReplication)`},
	}},
	{"no-barrier", "reads have no barrier", []string{"P3", "P4", "P6", "lost", "lin"}, []edit{
		{"cluster/read.go", "index, err := n.reads.Get(ctx)", `index, err := uint64(0), error(nil)
	if !PLANTED {
		index, err = n.reads.Get(ctx)
	}`},
	}},
	{"local-denial", "a follower refuses a request without a barrier", []string{"lost"}, []edit{
		{"httpapi/pipeline.go", "!rq.NeedsBarrier(err)", "(PLANTED || !rq.NeedsBarrier(err))"},
	}},
	{"early-ack", "a revocation is answered before it is committed", []string{"P3", "P4"}, []edit{
		{"cluster/propose/proposer.go", "\tp.inflight <- inflightEntry{batch, ", `	for i, s := range batch {
		if !PLANTED {
			break
		}
		results, all := make([]fsm.Result, len(s.group.Items)), true
		for j, it := range s.group.Items {
			results[j] = fsm.Result{Count: 1, Index: r.LastIndex()}
			c, _ := fsm.DecodeCommand(it.Kind, it.Body)
			if named, ok := c.(*fsm.ForRequest); ok {
				c = named.Wrapped()
			}
			_, revokes := c.(*fsm.RevokeToken)
			all = all && revokes
		}
		if all {
			s.done <- replica.ApplyResult{Results: results}
			batch[i] = &submission{group: s.group, size: s.size, done: make(chan replica.ApplyResult, 1)}
		}
	}
	p.inflight <- inflightEntry{batch, `},
	}},
	{"revoke-alone", "a revocation leaves the descendants alive", []string{"P3", "P4"}, []edit{
		{"fsm/internal/core/token_revoke.go", "m.RevokeTree(ref, CauseRequest)", `if PLANTED {
		m.Tokens.Forest.RevokeOrphan(ref)
	} else {
		m.RevokeTree(ref, CauseRequest)
	}`},
	}},
	{"prefix-below", "revoke-prefix misses the tokens at the prefix itself", []string{"P3", "P4"}, []edit{
		{"fsm/internal/core/token_revoke.go", "\tfor _, hook := range m.Hooks.RevokingPrefix {", `	if PLANTED && !forced {
		return Result{Count: m.Tokens.Forest.RevokePrefix(path + "/")}
	}
	for _, hook := range m.Hooks.RevokingPrefix {`},
	}},
	{"quota-ignores-existing", "a new lease count quota does not count the tokens that exist", []string{"P15"}, []edit{
		{"fsm/internal/quotacount/quotacount.go", "c.visit(r, TokenStep, LeaseStep)", "if !PLANTED { c.visit(r, TokenStep, LeaseStep) }"},
	}},
	{"overlap-never-ends", "the previous key of a rotated token keeps working", []string{"rotation"}, []edit{
		{"fsm/internal/core/api_key_rotations.go", "key == r.Previous && r.Overlaps(now)", "key == r.Previous && (PLANTED || r.Overlaps(now))"},
	}},
	{"filter-only-counts", "a revocation by filter reports its matches and leaves them alive", []string{"P3", "P4"}, []edit{
		{"fsm/internal/feature/search/revoke_by_filter.go", "m.Tokens.Forest.SetRevocations().Add(revoked)", "if !PLANTED { m.Tokens.Forest.SetRevocations().Add(revoked) }"},
	}},
	{"child-of-the-dead", "a creation that comes after its parent's death is accepted", []string{"P3", "P4"}, []edit{
		{"fsm/internal/core/idempotency_keys.go", "\tcase rec.Accessor == \"\":\n", `	case PLANTED && rec.Accessor == "":
		return m.ApplyCommand(c.command)
	case rec.Accessor == "":
`},
		{"fsm/internal/core/apply.go", "\tif ref == 0 || !m.Tokens.Forest.Alive(ref, m.Meta.At) {\n\t\treturn nil, new(Refuse(Forbidden", `	if ref == 0 || !m.Tokens.Forest.Alive(ref, m.Meta.At) {
		if create, ok := c.(*CreateToken); PLANTED && ok {
			create.Token.Parent = token.Hash{}
			return nil, nil
		}
		return nil, new(Refuse(Forbidden`},
	}},
	{"twice-on-resend", "a resent command is applied again", []string{"P1", "P2", "P5", "lin", "lost"}, []edit{
		{"fsm/internal/core/proposal_sessions.go", "r, ok := s.results[seq]; ok {", "r, ok := s.results[seq]; !PLANTED && ok {"},
	}},
	{"renumber-on-resend", "a resent command gets a new sequence number", []string{"P1", "P2", "P5", "lin", "lost"}, []edit{
		{"cluster/propose/session.go", "fresh := numbered == fsm.SessionID{}", "fresh := PLANTED || numbered == fsm.SessionID{}"},
	}},
	{"free-read", "a read by a limited token is not charged", []string{"P1"}, []edit{
		{"httpapi/charge_use.go", "\tr, err := rq.Propose(&fsm.UseToken{", `	if PLANTED {
		rq.Outcome.Decided = true
		return nil
	}
	r, err := rq.Propose(&fsm.UseToken{`},
	}},
	{"last-use-again", "a token whose uses are gone is served", []string{"P1"}, []edit{
		{"fsm/internal/core/apply.go", "if charged.UsesLeft > 0 {", "if PLANTED || charged.UsesLeft > 0 {"},
	}},
	{"uses-restored", "a snapshot brings uses back", []string{"P1", "P6", "lin"}, []edit{
		{"fsm/forest/batch.go", "\trec := &row.Record\n", `	rec := &row.Record
	if PLANTED {
		rec.UsesLeft = rec.NumUses
	}
`},
	}},
	{"late-deadline", "a token lives ten times its TTL", []string{"P9"}, []edit{
		{"fsm/internal/core/token_create.go", "return at.Add(rec.TTL)", `if PLANTED {
		return at.Add(10 * rec.TTL)
	}
	return at.Add(rec.TTL)`},
	}},
	{"no-patience", "a node without a leader refuses at once", []string{"P10"}, []edit{
		{"cluster/leadership/wait.go", "l.cfg.Replica.Err() != nil || l.IsRemoved()", "PLANTED || l.cfg.Replica.Err() != nil || l.IsRemoved()"},
	}},
	{"stale-after-restart", "a restarted follower takes a heartbeat for a current state, and waits for its entries", []string{"stale"}, []edit{
		{"cluster/internal/readindex/freshness.go", "\treturn s.age(time.Now())\n", `	if r := s.cfg.Raft.Get(); PLANTED && r != nil && r.State().String() == "Follower" && !r.LastContact().IsZero() {
		return time.Since(r.LastContact())
	}
	return s.age(time.Now())
`},
		{"cluster/rafttransport/reconnect.go", "\tfor w.replicating(id, term) {\n", "\tfor !PLANTED && w.replicating(id, term) {\n"},
	}},
	{"lock-only-at-the-edge", "apply accepts the write of a locked token from a node that does not know the lock yet", []string{"lock"}, []edit{
		{"fsm/internal/core/token_lock.go", "len(locks) > 0 && !TraitsOf(c).AllowsLocked", "!PLANTED && len(locks) > 0 && !TraitsOf(c).AllowsLocked"},
	}},
	{"lock-spares-descendants", "a lock does not cover descendants", []string{"lock"}, []edit{
		{"httpapi/searchapi/token_lock.go", `wantsDescendants(rq, &l)`, `!PLANTED && wantsDescendants(rq, &l)`},
	}},
	{"disable-spares-children", "a disabled entity loses only the tokens of its logins", []string{"disabled"}, []edit{
		{"fsm/internal/core/token_entity.go", "s := a.Store.Standing(id); s != identity.Active {", `s := a.Store.Standing(id); s != identity.Active && (!PLANTED || l.Mount != "") {`},
	}},
	{"first-logins-race", "apply accepts a first login although another one has made the entity meanwhile", []string{"entity"}, []edit{
		{"fsm/internal/feature/entity/entity_login.go", "case !store.Expects(c, &outcome):", "case !PLANTED && !store.Expects(c, &outcome):"},
	}},
	{"budget-checked-early", "only the node that receives a request checks whether its budget is empty", []string{"P12"}, []edit{
		{"fsm/internal/core/token_budget_spending.go", "short := chain.Short(cost); short != nil {", "short := chain.Short(cost); !PLANTED && short != nil {"},
	}},
	{"repeat-charged", "a gateway's repeat of a check consumes another use", []string{"P2", "lin", "lost"}, []edit{
		{"fsm/internal/core/token_num_uses.go", "case ts.Receipts.Has(c.Key, x.At):", "case !PLANTED && ts.Receipts.Has(c.Key, x.At):"},
	}},
	{"repeat-ended-by-others", "the revocation of any path ends a gateway's repeats of a last use", []string{"repeat"}, []edit{
		{"fsm/internal/core/token_revoke.go", "m.Tokens.RevokeUsedUp(RecentRevocation{Prefix: path})", `if PLANTED {
		m.Tokens.Receipts.RevokeAll()
	} else {
		m.Tokens.RevokeUsedUp(RecentRevocation{Prefix: path})
	}`},
	}},
	{"restore-lifts-locks", "a restore deletes the locks that were created after its backup", []string{"lock"}, []edit{
		{"fsm/internal/core/token_lock.go", "ts.keepLocks(&mg.Present.Tokens, &mg.Kept)", "if !PLANTED { ts.keepLocks(&mg.Present.Tokens, &mg.Kept) }"},
	}},
	{"restore-revives-tokens", "a restore revives the tokens that have ended since its backup", []string{"P1", "P3"}, []edit{
		{"fsm/internal/restore/merge.go", "= !way.Revive &&", "= !PLANTED && !way.Revive &&"},
	}},
	{"restore-keeps-tokens", "a restore reports success and leaves the tokens as they are", []string{"restore"}, []edit{
		{"cluster/backup/restore.go", "\tc, image, err := svc.mergeRestored(m, how)\n", `	c, image, err := svc.mergeRestored(m, how)
	if PLANTED && err == nil {
		return c, nil
	}
`},
	}},
	{"narrowing-shed", "an orphan does not inherit the inline rules of its creator", []string{"delegation"}, []edit{
		{"fsm/internal/core/token_delegation_limits.go", "\tl := inherited.Narrow(", `	if PLANTED && rec.Orphan() {
		inherited.Rules = nil
	}
	l := inherited.Narrow(`},
	}},
	{"undo-forgets-revocation", "an undo revives a token that was then revoked on purpose", []string{"P21"}, []edit{
		{"fsm/internal/restore/rewind_tokens.go", "revokeRevived(ref forest.Ref) {\n", "revokeRevived(ref forest.Ref) {\n\tif PLANTED {\n\t\treturn\n\t}\n"},
	}},
	{"import-revives", "a repeated import brings revoked keys back", []string{"import"}, []edit{
		{"fsm/internal/feature/apikey/api_key_import.go", "case !revive && ", "case !PLANTED && !revive && "},
	}},
	{"passcode-again", "apply accepts a passcode that was used", []string{"mfa"}, []edit{
		{"fsm/mfa/verify.go", "case s.Used.Contains(a.Step):", "case !PLANTED && s.Used.Contains(a.Step):"},
	}},
	{"approval-collected-twice", "a collection does not spend its request", []string{"P30"}, []edit{
		{"fsm/internal/feature/ticket/request_commands.go", "\t\tspend(m, request.ticket)\n", "\t\tif !PLANTED {\n\t\t\tspend(m, request.ticket)\n\t\t}\n"},
	}},
	{"restore-keeps-requests", "a restore brings the access requests of its backup back", []string{"P30"}, []edit{
		{"fsm/internal/feature/ticket/table.go", "\tf := mg.Restored.Tokens.Forest\n", "\tif PLANTED {\n\t\treturn\n\t}\n\tf := mg.Restored.Tokens.Forest\n"},
	}},
	{"code-redeemed-twice", "a redemption does not spend its code", []string{"code"}, []edit{
		{"fsm/internal/feature/ticket/ticket.go", "\t\tspend(m, t.ticket)\n", "\t\tif !PLANTED {\n\t\t\tspend(m, t.ticket)\n\t\t}\n"},
	}},
	{"sign-in-opens-api", "the token of a sign-in works beyond userinfo", []string{"consent"}, []edit{
		{"httpapi/request/consent.go", "case kind == token.SignIn && !a.AtUserInfo:", "case !PLANTED && kind == token.SignIn && !a.AtUserInfo:"},
	}},
	{"transit-rotations-overwrite", "concurrent rotations of a transit key store two keys under one version", []string{"transit"}, []edit{
		{"engine/internal/transit/key.go", "\traw, _ := rq.Storage.Find(entry)\n", `	find := rq.Storage.Find
	if PLANTED {
		find = rq.Storage.Peek
	}
	raw, _ := find(entry)
`},
	}},
	{"restore-drops-transit-keys", "a restore drops the key versions that are newer than its backup", []string{"transit"}, []edit{
		{"fsm/internal/core/restore_kept_storage.go", "if !mg.Restored.Meta.Supports(KeptStorageVersion) {", "if PLANTED || !mg.Restored.Meta.Supports(KeptStorageVersion) {"},
	}},
	{"disable-destroys-keys", "a disabled mount with a protected key is not retained", []string{"retained"}, []edit{
		{"fsm/internal/feature/recovery/retain.go", "if !isProtected(m, ask.Rules, &mt) {", "if PLANTED || !isProtected(m, ask.Rules, &mt) {"},
	}},
	{"restore-reverts-plugin", "a restore turns the storage of a plugin back", []string{"once"}, []edit{
		{"fsm/internal/feature/hosting/storage.go", "if present[mt.UUID] &&", "if !PLANTED && present[mt.UUID] &&"},
	}},
	{"intent-never-listed", "a request that its plugin has not answered is not listed", []string{"intent"}, []edit{
		{"fsm/internal/feature/hosting/intents.go", "if in.isUnanswered(owners, now) &&", "if !PLANTED && in.isUnanswered(owners, now) &&"},
	}},
	{"plugin-never-revokes", "the revocation of a lease does not reach its plugin", []string{"leftover"}, []edit{
		{"engine/pluginhost/leases.go", "if len(l.Internal) == 0 {", "if PLANTED || len(l.Internal) == 0 {"},
	}},
	{"serial-twice", "serial numbers have few random bits, and apply accepts one that exists", []string{"serial"}, []edit{
		{"engine/internal/pki/signing.go", "\td.SerialNumber = new(big.Int).SetBytes(serial)\n", `	if PLANTED {
		clear(serial[1:])
	}
	d.SerialNumber = new(big.Int).SetBytes(serial)
`},
		{"fsm/internal/feature/leases/certificate_commands.go", "\t\t\treturn core.Refuse(core.Invalid, refusal.DuplicateSerial,", `			if PLANTED {
				return core.Result{}, false
			}
			return core.Refuse(core.Invalid, refusal.DuplicateSerial,`},
	}},
	{"ocsp-repeats-good", "a node repeats its OCSP response although the status has changed", []string{"certificate", "P18"}, []edit{
		{"engine/internal/pki/ocsp.go", "\tmaxAge := ", `	if good := s; PLANTED {
		good.status, good.revokedAt = ocsp.Good, 0
		if r, ok := lane.responses.Get(good); ok {
			return r.der, nil
		}
	}
	maxAge := `},
	}},
	{"krl-lags", "a node serves its cached KRL although a certificate was revoked", []string{"certificate"}, []edit{
		{"engine/internal/sshca/krl.go", "slices.Equal(l.versions, versions)", "(PLANTED || slices.Equal(l.versions, versions))"},
	}},
	{"certificate-outlives-token", "apply does not tie a certificate to its token", []string{"P18"}, []edit{
		{"fsm/internal/feature/leases/certificate_commands.go", "c.Origin; n.isTied() {", "c.Origin; !PLANTED && n.isTied() {"},
	}},
	{"restore-drops-revocations", "a restore makes the certificates good that were revoked after its backup", []string{"certificate", "P18"}, []edit{
		{"fsm/internal/feature/leases/certificate_restore.go", "\t\tif revokedAt != 0 {\n", "\t\tif !PLANTED && revokedAt != 0 {\n"},
	}},
	{"rotation-loses-keys", "a rotation of the seal key stores wrong data keys", []string{"seal"}, []edit{
		{"cluster/seal/rotation.go", "\t\tif k.Sealed, err = to.wrap(", `		if PLANTED {
			clear(plain)
		}
		if k.Sealed, err = to.wrap(`},
	}},
	{"upload-unverified", "a backup counts as stored although it cannot be read back", []string{"backup"}, []edit{
		{"cluster/s3/upload.go", "\twant, got := ", "\tif PLANTED { return nil }\n\twant, got := "},
	}},
	{"token-adopted-again", "a revoked token of the old server is adopted again", []string{"adoption"}, []edit{
		{"fsm/internal/feature/adoption/adoption_commands.go", "case a.Has(rec.Accessor) ||", "case !PLANTED && a.Has(rec.Accessor) ||"},
	}},
	{"secret-id-adopted-again", "a secret ID whose uses are gone is adopted again", []string{"adoption"}, []edit{
		{"engine/approle/adoption.go", "\treturn barred || destroyed\n", "\treturn !PLANTED && (barred || destroyed)\n"},
	}},
	{"move-in-two-steps", "a folder is moved by a copy and a deletion", []string{"kv"}, []edit{
		{"httpapi/kvapi/folder.go", "\t\t_, err = rq.Propose(c)\n", `		if move, ok := c.(*fsm.CopySecrets); PLANTED && ok && move.Move {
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
