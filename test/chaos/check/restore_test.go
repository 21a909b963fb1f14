package check

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// save adds a backup, which the following restores use.
func (s *historyBuilder) save(from, to int) *historyBuilder {
	s.backups++
	return s.add(history.Operation{Kind: history.Save, Outcome: yes, Request: history.Request{ID: s.backups}}, from, to)
}

func (s *historyBuilder) restore(out history.Outcome, from, to int) *historyBuilder {
	return s.add(history.Operation{Kind: history.Restore, Outcome: out, Request: history.Request{ID: s.backups}}, from, to)
}

func TestRestores(t *testing.T) {
	t.Parallel()
	restored := func() *historyBuilder { return family().save(100, 110).restore(yes, 200, 210) }
	all := []history.Row{{Token: 1}, {Token: 2}, {Token: 3, Left: 3}}
	checkHistories(t, map[string]judgedHistory{
		"the backup's tokens stay":        {restored().use(2, 0, yes, 220, 230).audit(300, all...), "", caseRestore},
		"the backup's tokens are lost":    {restored().use(2, 0, no, 220, 230), "lin, lost", caseRestore},
		"a later token is gone":           {restored().create(4, 1, 0, yes, 120, 130).use(4, 0, no, 220, 230).audit(300, all...), "", caseGone},
		"a later token stays":             {restored().create(4, 1, 0, yes, 120, 130).use(4, 0, yes, 220, 230), "lin, restore", caseGone},
		"the audit finds a later token":   {restored().create(4, 0, 0, yes, 120, 130).audit(300, append(all, history.Row{Token: 4})...), "restore", caseRestore},
		"a later revocation is undone":    {restored().revoke(1, 0, yes, 120, 130).use(2, 0, no, 140, 150).use(2, 0, yes, 220, 230), "P3, lin", caseEndedSince},
		"a later revocation stays":        {restored().revoke(1, 0, yes, 120, 130).use(2, 0, no, 220, 230), "", caseEndedSince},
		"a revoked path works again":      {restored().createAt(rolePath, 4, 0, 0, time.Hour, yes, 20, 30).prefix(rolePath, yes, 120, 130).use(4, 0, yes, 220, 230), "P3, lin", caseEndedSince},
		"the audit finds a revoked token": {restored().revoke(3, 0, yes, 120, 130).audit(300, all...), "P3", caseRestore},
		"an earlier revocation stays":     {restored().revoke(1, 0, yes, 20, 30).use(2, 0, no, 220, 230), "", caseStillDead},
		"an earlier one is undone":        {restored().revoke(1, 0, yes, 20, 30).use(2, 0, yes, 220, 230), "P3, lin", caseStillDead},
		"later uses come back":            {restored().use(3, 2, yes, 20, 30).use(3, 1, yes, 120, 130).use(3, 1, yes, 220, 230), "P1, lin", caseRestore},
		"later uses stay spent":           {restored().use(3, 2, yes, 20, 30).use(3, 1, yes, 120, 130).use(3, 0, yes, 220, 230), "", caseRestore},
		"earlier uses come back":          {restored().use(3, 2, yes, 20, 30).lookup(3, 3, yes, 220, 230), "P1, lin", caseRestore},
		"a later payment is undone":       {restored().check(3, 1, yes, 120, 130).lookup(3, 3, yes, 240, 250), "P1, lin", caseCharged},
		"a repeat is charged again":       {restored().check(3, 1, yes, 120, 130).check(3, 1, yes, 220, 230).lookup(3, 1, yes, 240, 250), "", caseCharged},
		"undone operations are checked":   {restored().revoke(1, 0, yes, 120, 130).use(2, 0, yes, 140, 150), "P3, lin", caseRestore},

		"a revocation during the save is kept":       {restored().revoke(1, 0, yes, 105, 120).use(1, 0, no, 220, 230), "", caseRestore},
		"a revocation during the save is undone":     {restored().revoke(1, 0, yes, 90, 105).use(1, 0, yes, 220, 230), "P3, lin", caseRestore},
		"a revocation during the restore is kept":    {restored().revoke(1, 0, yes, 190, 205).use(1, 0, no, 220, 230), "", caseRestore},
		"a revocation during the restore is undone":  {restored().revoke(1, 0, yes, 205, 215).use(1, 0, yes, 220, 230), "P3, lin", caseRestore},
		"a token from during the save is gone":       {restored().create(4, 1, 0, yes, 95, 105).use(4, 0, yes, 120, 130).use(4, 0, no, 220, 230), "", caseRestore},
		"a token from during the save stays revoked": {restored().create(4, 1, 0, yes, 95, 105).use(4, 0, yes, 120, 130).revoke(4, 0, yes, 140, 150).use(4, 0, no, 220, 230), "", caseRestore},
		"an unknown revocation happens afterwards":   {restored().revoke(1, 0, maybe, 120, 130).use(1, 0, no, 220, 230), "", caseRestore},
		"the state flips back after the restore":     {restored().revoke(1, 0, maybe, 205, 215).use(1, 0, no, 220, 230).use(1, 0, yes, 240, 250), "P6, lin", caseRestore},
		"a stale read sees the state before":         {restored().create(4, 1, 0, yes, 120, 130).staleUse(4, 0, yes, 1210, 1220), "", caseRestore},
		"a stale read sees it for too long":          {restored().create(4, 1, 0, yes, 120, 130).staleUse(4, 0, yes, 1211, 1220), "stale", caseStaleOverdue},

		"an unknown attempt has restored": {
			family().save(100, 110).create(4, 1, 0, yes, 120, 130).restore(maybe, 140, 150).use(4, 0, no, 160, 170).restore(yes, 200, 210), "", caseRestore},
		"a failed attempt has restored": {
			family().save(100, 110).create(4, 1, 0, yes, 120, 130).restore(not, 140, 150).use(4, 0, no, 160, 170).restore(yes, 200, 210), "lin, lost", caseRestore},
		"no attempt succeeds": {family().save(100, 110).revoke(1, 0, yes, 120, 130).restore(maybe, 140, 150).use(1, 0, yes, 160, 170), "restore", ""},
		"a second backup has the first restore": {
			restored().create(4, 1, 0, yes, 120, 130).save(300, 310).revoke(2, 0, yes, 320, 330).restore(yes, 400, 410).use(2, 0, no, 420, 430).use(4, 0, no, 420, 430), "", caseEndedSince},

		"an error during a restore": {restored().use(1, 0, not, 205, 206).on(1), "", caseRestore},
		"an error long after it":    {restored().use(1, 0, not, 2000, 2010).on(1), "P10", caseRestore},

		"a later lock survives":  {restored().lock(1, history.TokenOnly, yes, 120, 130).use(1, 0, no, 220, 230).locked(), "", caseLockSurvived},
		"a later lock is lifted": {restored().lock(1, history.TokenOnly, yes, 120, 130).use(1, 0, yes, 220, 230), "lock", caseLockSurvived},
		"a lock of the backup comes back": {
			restored().lock(1, history.TokenOnly, yes, 20, 30).unlock(yes, 120, 130).use(1, 0, no, 220, 230).locked(), "", caseLockReturned},
		"a lock of the backup stays away": {
			restored().lock(1, history.TokenOnly, yes, 20, 30).unlock(yes, 120, 130).use(1, 0, yes, 220, 230), "lock", caseLockReturned},
		"a lock from before the backup comes back": {
			restored().lock(1, history.TokenOnly, yes, 20, 30).unlock(yes, 40, 50).use(1, 0, no, 220, 230).locked(), "lock", caseAfterUnlock},
	})
}
