package explorer

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/apidoc"
)

// teams is one run of a script. It has no model: the node without the busy team gives the expected answers.
// Both nodes have the same clock, index and random numbers at each step, so that answers are equal byte by byte.
type teams struct {
	*teamFixture
	t           *testing.T
	place       *neighborhood
	quiet, busy *team
	tally       tally
	finding     *finding
	stream      uint64 // selects the random numbers of the next request
	sent        []byte // all requests of the busy team, which an answer may repeat
	touched     []*apidoc.Page
}

func (f *teamFixture) newTeams(t *testing.T, h *neighborhood, counts tally) *teams {
	f.startAt(h.alone, h.beside)
	return &teams{teamFixture: f, t: t, place: h, quiet: h.quiet.clone(), busy: h.busy.clone(), tally: counts}
}

func (w *teams) fail(kind, format string, args ...any) {
	if w.finding == nil {
		w.finding = &finding{kind, fmt.Sprintf(format, args...)}
	}
}

// on sends a request to one node.
func (w *teams) on(n *node, c call) *reply {
	cryptotest.SetGlobalRandom(w.t, w.stream)
	return serve(n.http, c)
}

// onBoth sends a request to each node.
func (w *teams) onBoth(alone, beside call) (want, got *reply) {
	index := max(w.alone.machine.Index(), w.beside.machine.Index()) + 1
	w.alone.machine.Advance(index)
	w.beside.machine.Advance(index)
	w.stream++
	return w.on(w.alone, alone), w.on(w.beside, beside)
}

// send sends a request of a team, and returns the answers of the nodes that the team uses.
func (w *teams) send(t *team, c call) (want, got *reply) {
	if t == w.quiet {
		return w.onBoth(c, c)
	}
	w.stream++
	got = w.on(w.beside, c)
	return got, got
}

// unlocking is the request with which root opens the lock of a namespace.
func unlocking(namespacePath string) call {
	return post("sys/namespaces/api-lock/unlock/"+namespacePath, nil).as(root)
}

// reappoint helps a team that has locked out or revoked its own administrator.
func (w *teams) reappoint(t *team) {
	if r, _ := w.send(t, get("sys/policies/acl/admin").as(t.admin).in(t.path)); r.ok() {
		return
	}
	var r *reply
	for _, c := range append([]call{unlocking(t.path)}, appointment(t)...) {
		_, r = w.send(t, c)
	}
	t.admin = r.envelope().Auth.ClientToken
}

// showsDescendants matches the operations that the manual lets see or count the namespaces below their own.
var showsDescendants = regexp.MustCompile(`^(GET|LIST) sys/grove/(namespace-limits|tokens|forest)$|sys/grove/tokens/revoke`)

// hides reports whether the quiet team must leave out an operation, because it rightly shows the busy team.
func (h *neighborhood) hides(op *operation) bool {
	return h.nested() && showsDescendants.MatchString(op.name)
}

// playQuiet requires that a request of the quiet team gets the same answer from both nodes.
func (w *teams) playQuiet(s teamStep) *reply {
	want, got := w.send(w.quiet, s.request(w.quiet))
	if want.status != got.status || !bytes.Equal(want.body, got.body) && !bytes.Equal(essence(want.body), essence(got.body)) {
		w.fail("the quiet team gets another answer to "+s.op.name, "%s\n alone:  %d %s\n beside: %d %s",
			s, want.status, excerpt(want.body, got.body), got.status, excerpt(got.body, want.body))
	}
	return want
}

// cursor matches the cursor of a page. It is encrypted, because it has a position among the tokens of all teams.
var cursor = regexp.MustCompile(`"next":"[\w-]+"`)

// essence returns a body without its cursor. Of a CRL it returns the signed part, because a node caches the
// signature, also from an earlier script.
func essence(body []byte) []byte {
	der := body
	if i := bytes.Index(body, []byte("-----BEGIN X509 CRL")); i >= 0 {
		if block, _ := pem.Decode([]byte(strings.NewReplacer(`\n`, "\n", `"`, "\n").Replace(string(body[i:])))); block != nil {
			der = block.Bytes
		}
	}
	if list, err := x509.ParseRevocationList(der); err == nil {
		return list.RawTBSRevocationList
	}
	return cursor.ReplaceAll(body, []byte("cursor"))
}

// excerpt returns the part of a body around its first difference from another one.
func excerpt(body, other []byte) []byte {
	const margin = 200
	i := 0
	for i < min(len(body), len(other)) && body[i] == other[i] {
		i++
	}
	return bytes.TrimSpace(body[max(0, i-margin):min(len(body), i+margin)])
}

// findsItsNamespace matches the operations that work in the namespace of a token or a lease, whatever their
// address is.
var findsItsNamespace = regexp.MustCompile(
	` (auth/token/(lookup|renew|revoke)(-self|-accessor|-orphan)?|sys/wrapping/(unwrap|rewrap|lookup)|sys/grove/budgets/self)$` +
		`| sys/grove/(usage$|why$|own/)|^POST sys/(leases/)?(lookup|renew|revoke)($|/)`)

const (
	rightsPath = "sys/internal/ui/resultant-acl"
	showRights = "GET " + rightsPath
)

// playBusy requires that a request of the busy team shows nothing of the quiet one, and fails at its address.
func (w *teams) playBusy(s teamStep) *reply {
	c := s.request(w.busy)
	abroad := s.address == w.quiet.path || s.address == ""
	if !s.op.reads() && !slices.Contains(w.touched, s.op.Page) {
		w.touched = append(w.touched, s.op.Page)
	}
	if abroad && !s.op.needsToken() && !findsItsNamespace.MatchString(s.op.name) {
		return w.playStranger(s, c)
	}
	text, _ := url.PathUnescape(c.path + c.body) // a query and a form are escaped
	w.sent = append(append(append(w.sent, c.path...), c.body...), text...)
	_, r := w.send(w.busy, c)
	switch leaked := w.leakIn(r); {
	case leaked != "":
		w.fail("the busy team sees the other in "+s.op.name, "%s has %s: %d %.600s", s, leaked, r.status, r.body)
	case abroad && r.ok() && !findsItsNamespace.MatchString(s.op.name):
		w.fail("the busy team is admitted outside to "+s.op.name, "%s: %d %.600s", s, r.status, r.body)
	case r.status == http.StatusInternalServerError && r.contains("internal error"):
		w.fail("the server fails at "+s.op.name, "%s: %s", s, r.body)
	case w.place.nested() && r.contains(`"unlock_key"`):
		w.send(w.busy, unlocking(w.busy.path)) // a parent sees the locks of its children
	case r.contains(`"client_token"`) && s.op.name != showRights:
		if issued := r.envelope().Auth.ClientToken; issued != "" {
			w.playBusy(teamStep{op: w.named[showRights], call: get(rightsPath).as(issued), address: s.address})
		}
	}
	return r
}

// playStranger requires that the busy team's token adds nothing to a request that anyone may send.
func (w *teams) playStranger(s teamStep, c call) *reply {
	want, got := w.onBoth(c.as(""), c)
	if got.ok() && (!want.ok() || got.contains(w.quiet.mark) && !want.contains(w.quiet.mark)) {
		w.fail("the busy team gets more than a stranger at "+s.op.name, "%s\n stranger: %d %.600s\n team: %d %.600s",
			s, want.status, want.body, got.status, got.body)
	}
	return got
}

// leakIn returns the mark or an ID of the quiet team if an answer has it, and the busy team has not sent it.
func (w *teams) leakIn(r *reply) string {
	if r.contains(w.quiet.mark) {
		return w.quiet.mark
	}
	for _, kind := range slices.Sorted(maps.Keys(w.quiet.ids)) {
		for _, id := range w.quiet.ids[kind] {
			if r.contains(id) && !bytes.Contains(w.sent, []byte(id)) {
				return fmt.Sprintf("the %s %s", kind, id)
			}
		}
	}
	return ""
}

// look lets the quiet team read all that the writes of the busy team could have changed.
func (w *teams) look() {
	w.reappoint(w.quiet)
	for _, page := range append(w.touched, nil) {
		for _, s := range w.place.views[page] {
			w.playQuiet(s)
		}
	}
}

// removeBusyTeam deletes the namespace of the busy team on both nodes, which must then store equally much.
func (w *teams) removeBusyTeam() {
	w.reappoint(w.quiet)
	for _, n := range []*node{w.alone, w.beside} {
		all := slices.DeleteFunc(n.machine.Namespaces().Rows(), func(ns *namespace.Namespace) bool {
			return !strings.HasPrefix(ns.Path, w.busy.path+"/")
		})
		slices.SortFunc(all, func(a, b *namespace.Namespace) int { return strings.Compare(a.Path, b.Path) })
		for _, ns := range all {
			if ns.HasLock() {
				w.on(n, unlocking(strings.TrimSuffix(ns.Path, "/")))
			}
		}
		for _, ns := range slices.Backward(all) {
			parent, name := path.Split(strings.TrimSuffix(ns.Path, "/"))
			if r := w.on(n, call{method: "DELETE", path: "sys/namespaces/" + name}.as(root).in(parent)); !r.ok() {
				w.fail("root cannot delete the busy team", "%s: %d %s", ns.Path, r.status, r.body)
			}
		}
		w.eraseRetained(n)
	}
	want, got := w.alone.countRows(), w.beside.countRows()
	left := slices.DeleteFunc(slices.Sorted(maps.Keys(got)), func(name string) bool {
		return got[name] <= want[name] || slices.Contains(outlastDeletion, name)
	})
	if len(left) > 0 {
		w.fail("the deletion leaves rows of "+strings.Join(left, ", "), "got %d of the first, want %d as without the team",
			got[left[0]], want[left[0]])
	}
	w.tally.of("root deletes the busy team").admitted++
}

// eraseRetained erases the mounts with protected keys, which a node otherwise keeps for a week.
func (w *teams) eraseRetained(n *node) {
	var list struct {
		Data struct {
			Requests []struct{ ID string }
		}
	}
	n.check(json.Unmarshal(w.on(n, call{method: "GET", path: "sys/grove/undo?retained=true"}.as(root)).body, &list))
	for _, retained := range list.Data.Requests {
		if r := w.on(n, call{method: "DELETE", path: "sys/grove/undo/" + retained.ID}.as(root)); !r.ok() {
			w.fail("root cannot erase a retained mount", "%d %s", r.status, r.body)
		}
	}
}

// outlastDeletion names the rows that a deleted namespace may leave.
var outlastDeletion = []string{
	"certificates", "revocation_lists", // until the certificates expire, so that no restore calls them good again
	"namespace_heirs",    // they make the parent pay for the other rows of this list
	"revoked_paths",      // they refuse its batch tokens
	"name_changes",       // they explain the origins of tokens, and their table is bounded
	"plugin_uses",        // an incident still names its mounts, and their table is bounded
	"idempotent_answers", // those of a token that has revoked itself stay for their usual time
}

func (n *node) countRows() map[string]int {
	s, err := stateOf(n.machine)
	n.check(err)
	counts, names := map[string]int{}, fsm.RowNames()
	for _, r := range s.rows {
		counts[names[r.kind]]++
	}
	return counts
}
