package explorer

import (
	"encoding/json"
	"slices"
)

// askWhy lets k ask about its own request, and about that of another token in turn. The questions are
// free. An answer must not promise more than the model allows, and reaches only descendants.
func (w *world) askWhy(k *key, outside bool) {
	needs := applicationRights[w.stepNumber%len(applicationRights)]
	question := object{"path": pathFor(needs), "capability": "read"}
	mayAsk := w.refusal(k, access{free: true, outside: outside})
	r := w.send(post("sys/grove/why", question).as(k.value).from(outside))
	if w.judge("why", k, mayAsk, r.ok()) {
		w.judge("answer of why", k, w.refusal(k, access{needs: needs}), w.saysAllowed(r))
	}

	others := slices.DeleteFunc(slices.Clone(w.keys), func(other *key) bool {
		return other.jwt || other.token == k.token || other.token.accessor == ""
	})
	if len(others) == 0 {
		return
	}
	other := others[w.stepNumber%len(others)].token
	if mayAsk == admitted {
		mayAsk = refuseIf(!other.descendsFrom(k.token), outOfReach)
	}
	question["accessor"] = other.accessor
	w.judge("why of a descendant", k, mayAsk, w.send(post("sys/grove/why", question).as(k.value).from(outside)).ok())
}

func (w *world) saysAllowed(r *reply) bool {
	var answer struct{ Data struct{ Allowed bool } }
	w.node.check(json.Unmarshal(r.body, &answer))
	return answer.Data.Allowed
}
