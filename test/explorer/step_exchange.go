package explorer

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
)

const (
	tokenEndpoint   = "sys/grove/oauth2/token"
	accessTokenType = "urn:ietf:params:oauth:token-type:access_token"
)

func exchangeForm(subject string) url.Values {
	return url.Values{
		"grant_type":    {"urn:ietf:params:oauth:grant-type:token-exchange"},
		"subject_token": {subject}, "subject_token_type": {accessTokenType},
	}
}

// exchange is a request to exchange a token.
type exchange struct {
	subject, actor  string // names of keys; actor may be ""
	scope, audience []string
	outside         bool
}

func exchangeStep(g *generator) step {
	x := exchange{subject: g.actorWith(createChild, func(t *token) bool { return !t.batch }), outside: g.percent(5)}
	if g.percent(50) {
		x.scope = pick(g, []string{"staff"}, []string{"default", "staff"}, []string{"default"}, []string{"auditor"})
	}
	if g.percent(40) {
		x.audience = g.audience()
	}
	text := fmt.Sprintf("is exchanged for the scope %v and the audience %v", x.scope, x.audience)
	if g.percent(40) {
		// A refused exchange may have charged its actor, which the model cannot know.
		x.actor = g.key(func(k *key) bool { return isPlainKey(k) && !k.token.isMetered() })
		text += " by the actor " + x.actor
	}
	return holderStep(x.subject, text+delivery{outside: x.outside}.String(), x.play)
}

func (x exchange) play(w *world, by *key) {
	form, actor := exchangeForm(by.value), w.usable(x.actor)
	form["scope"], form["audience"] = []string{strings.Join(x.scope, " ")}, x.audience
	t := creation{}.token(&w.model, by.token, false)
	t.ceiling, t.end = by.token, w.now.Add(time.Hour) // the ceiling holds in spite of sudo
	t.scope, t.audience = narrowNames(t.scope, x.scope), narrowNames(t.audience, x.audience)
	t.maxEnd = t.end
	why := w.creationRefusal(by.token, t, creation{})
	if actor != nil {
		form["actor_token"], form["actor_token_type"] = []string{actor.value}, []string{accessTokenType}
		t.actors, t.hasBinding = append(slices.Clone(t.actors), actor.token.accessor), t.hasBinding || actor.token.hasBinding
		if a := actor.token; why == admitted {
			why = refuseIf(a.narrowed() || a.scope != nil || a.audience != nil || a.actors != nil, beyondLimits)
		}
		if why == admitted {
			why = w.refusal(actor, access{outside: x.outside})
		}
	}
	w.begin(&action{
		name: "exchange", by: by, call: postForm(tokenEndpoint, form), access: access{needs: createChild},
		forbidden: func() reason { return why },
		effect:    func(e envelope) *key { return w.addAccessToken(t, e) },
	}, delivery{outside: x.outside})
}

// accessorOf looks up the accessor that a response of OAuth2 lacks.
func (w *world) accessorOf(value string) string {
	return w.mustAdminister(post("auth/token/lookup", object{"token": value})).envelope().Data.Accessor
}

// actorClaim is the claim "act".
type actorClaim struct {
	Sub string
	Act *actorClaim
}

// chain returns the actors, oldest first.
func (a *actorClaim) chain() []string {
	if a == nil {
		return nil
	}
	return append(a.Act.chain(), a.Sub)
}
