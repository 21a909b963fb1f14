package searchapi

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// textFields narrow a list in ways that no action can.
var textFields = engine.Fields{"search": engine.Text, "single": engine.Boolean, "for_url": engine.Boolean}

// startSearch freezes the tokens, and adds the field "search" to q.
func startSearch(rq *request.Context, q *forest.Query) (*fsm.Search, error) {
	text, err := decodeText(rq)
	if err != nil {
		return nil, err
	}
	s, err := rq.Selection().Search()
	if err != nil {
		return nil, err
	}
	q.Text = s.TextSearch(text)
	if text != nil && strings.Contains(rq.Fields.Text("search"), ":") {
		searchOwnerLabels(rq.Scope(), q.Text)
	}
	return s, nil
}

// searchOwnerLabels makes a search find an owner as METHOD:NAME, which is how lists show it.
func searchOwnerLabels(scope request.ScopeReader, search *forest.TextSearch) {
	var known sync.Map // entity ID → filter.WordSet
	inName := search.InOwner
	search.InOwner = func(entity string) filter.WordSet {
		words, ok := known.Load(entity)
		if !ok {
			words = inName(entity) | search.Text.In(scope.EntityLabel(entity))
			known.Store(entity, words)
		}
		return words.(filter.WordSet)
	}
}

// decodeText returns the field "search", nil if it is blank. It refuses the value of a token, also
// one that its creator has chosen, so that no client comes to rely on tokens in URLs.
func decodeText(rq *request.Context) (*filter.Text, error) {
	text, err := filter.ParseText(rq.Fields.Text("search"))
	if text != nil && slices.ContainsFunc(text.Words(), rq.Tokens().IsLive) {
		err = filter.ErrSecretText
	}
	if err != nil {
		return nil, apierror.BadRequest("invalid search: %v", err)
	}
	return text, nil
}

// wordForms match the parts of a text that may be a token: with any punctuation, in base64, and
// with or without full stops, as in "token=KEY.".
var wordForms = []*regexp.Regexp{
	regexp.MustCompile("[^\\s\"'`()]+"), regexp.MustCompile(`[\w+/-]+=*`), regexp.MustCompile(`[\w.-]+`),
	regexp.MustCompile(`[\w-]+`),
}

// maxCheckedWords bounds the tokens that one request can guess. It suffices for the longest filter.
const maxCheckedWords = 8 * filter.MaxConditions

// checkForURL serves the field "for_url": it refuses a filter or a text that contains a live token.
func checkForURL(rq *request.Context) error {
	if !rq.Fields.Boolean("for_url") {
		return nil
	}
	var words []string
	for _, form := range wordForms {
		words = append(words, form.FindAllString(rq.Fields.Text("filter")+" "+rq.Fields.Text("search"), -1)...)
	}
	slices.Sort(words)
	// The name of the root policy is no secret, although development servers have such a token.
	words = slices.DeleteFunc(slices.Compact(words), func(word string) bool { return word == policy.Root })
	switch {
	case len(words) > maxCheckedWords:
		return apierror.BadRequest("cannot check more than %d different words for tokens", maxCheckedWords)
	case slices.ContainsFunc(words, rq.Tokens().IsLive):
		return apierror.BadRequest("%v", filter.ErrSecretText)
	}
	return nil
}

// withText keeps those of a holder's tokens that have the words of the field "search", in the places
// of a forest.TextSearch. Unlike decodeText, it does not reveal whether a word is a foreign token.
func withText(rq *request.Context, tokens []*ownToken) ([]*ownToken, error) {
	text, err := filter.ParseText(rq.Fields.Text("search"))
	if err != nil {
		return nil, apierror.BadRequest("invalid search: %v", err)
	} else if text == nil {
		return tokens, nil
	}
	return slices.DeleteFunc(tokens, func(t *ownToken) bool {
		rec := &t.record
		words := text.In(rec.DisplayName) | text.In(rec.Role) | text.In(ownerName(rq, rec.Login.Entity))
		words |= text.Starting([]byte(rec.Accessor)) | text.InKeyHint(string(rec.Hint)) | text.In(rec.FullName)
		for _, value := range rec.Meta {
			words |= text.In(value)
		}
		return words != text.All()
	}), nil
}

// ownerName returns "" if the ID stands for no stored entity.
func ownerName(rq *request.Context, entity string) (name string) {
	if entity != "" {
		rq.Scope().View(func(v fsm.ScopeView) {
			e, _ := v.Identities().OfToken(entity)
			name = e.Name
		})
	}
	return name
}
