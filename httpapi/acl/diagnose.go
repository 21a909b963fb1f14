package acl

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/hcl/hcl/ast"
	"github.com/hashicorp/hcl/hcl/parser"
	"github.com/hashicorp/hcl/hcl/token"
	jsonscanner "github.com/hashicorp/hcl/json/scanner"
	jsontoken "github.com/hashicorp/hcl/json/token"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/internal/configtext"
)

// Diagnostic is an error or warning about a part of a policy's text.
type Diagnostic struct {
	Line    int    `json:"line"`   // from 1
	Column  int    `json:"column"` // from 1, in characters
	Length  int    `json:"length"` // in characters, at least 1
	Message string `json:"message"`
	Warning bool   `json:"warning"`
}

// maxDiagnostics bounds the result of Diagnose.
const maxDiagnostics = 50

// Diagnose locates the problems of a policy: first errors, then warnings, each in the order of the
// text. The result has an error exactly if ParseDraft or CheckRestrictions refuses the text, except
// that a text above maxDecodeCost only gets a warning. api may be nil.
func Diagnose(api API, text string) []Diagnostic {
	if len(text) > MaxText {
		return diagnoseVerbatim(api, text) // refuses it unread
	}
	all, err := configtext.Parse(text, func(text string) ([]Diagnostic, error) {
		all := diagnoseVerbatim(api, text)
		if len(all) > 0 && !all[0].Warning {
			return all, errors.New(all[0].Message)
		}
		return all, nil
	})
	if err != nil && len(all) == 0 { // the encoding is wrong
		return []Diagnostic{errorAt(token.Token{Pos: positionIn(err.Error())}, err.Error())}
	}
	return all
}

// diagnoseVerbatim is Diagnose for a text as Parse takes it.
func diagnoseVerbatim(api API, text string) []Diagnostic {
	errs, warnings, tooCostly := diagnoseItems(text)
	if tooCostly {
		return []Diagnostic{warningAt(token.Token{}, "this policy is too complex to check before it is saved")}
	}
	if len(errs) == 0 {
		if p, err := Parse("", text); err != nil {
			errs = append(errs, syntaxDiagnostic(text, err))
		} else {
			warnings = append(warnings, diagnoseEffects(api, &p)...)
			for _, message := range configtext.Warnings(text) {
				warnings = append(warnings, warningAt(token.Token{Pos: positionIn(message)}, message))
			}
		}
	}
	byLine := func(a, b Diagnostic) int { return cmp.Compare(a.Line, b.Line) }
	slices.SortStableFunc(errs, byLine)
	slices.SortStableFunc(warnings, byLine)
	all := append(errs, warnings...)
	return all[:min(len(all), maxDiagnostics)]
}

// diagnoseEffects locates the warnings that need all rules of a valid policy.
func diagnoseEffects(api API, p *policy.Policy) (warnings []Diagnostic) {
	l, items := &linter{api: api, policies: []policy.Policy{*p}}, stanzas(p.Text)
	for i := range min(len(items), len(p.Rules)) {
		if len(warnings) < maxDiagnostics && reviewRule(&p.Rules[i]) == "" { // diagnoseStanza reports the rest
			for _, message := range l.review(p.Name, &p.Rules[i]) {
				warnings = append(warnings, warningAt(firstToken(items[i]), message))
			}
		}
	}
	if l.exhausted() {
		warnings = append(warnings, warningAt(token.Token{}, tooLargeWarning))
	}
	return warnings
}

// diagnoseItems checks each stanza separately. It returns nothing for a syntax error.
func diagnoseItems(text string) (errs, warnings []Diagnostic, tooCostly bool) {
	defer func() { _ = recover() }() // Parse reports the panics of the HCL parser
	list, err := parseObjects(text)
	if err != nil {
		return nil, nil, false
	}
	if decodeCost(list, 0) > maxDecodeCost {
		return nil, nil, true
	}
	addJSONPositions(text, list)
	errs = unknownKeys(list, topLevelKeys)
	for _, item := range list.Filter("path").Items {
		if len(errs) >= maxDiagnostics {
			break
		}
		for _, d := range diagnoseStanza(item) {
			if !d.Warning {
				errs = append(errs, d)
			} else if len(warnings) < maxDiagnostics {
				warnings = append(warnings, d)
			}
		}
	}
	return errs, warnings, false
}

func diagnoseStanza(item *ast.ObjectItem) (all []Diagnostic) {
	body, ok := item.Val.(*ast.ObjectType)
	if !ok {
		return []Diagnostic{errorAt(firstToken(item), `a path needs a block: path "a/b" { … }`)}
	}
	if unknown := unknownKeys(body.List, stanzaKeys); len(unknown) > 0 {
		return unknown
	}
	r, err := parseRule(pathOf(item), body)
	if err != nil {
		return []Diagnostic{errorAt(locateError(item, body, err), err.Error())}
	}
	if err := checkRestrictions(item, &r); err != nil {
		return []Diagnostic{errorAt(firstToken(item), err.Error())}
	}
	for _, message := range append(ignoredKeys(item), reviewRule(&r)) {
		if message != "" {
			all = append(all, warningAt(firstToken(item), message))
		}
	}
	return all
}

func unknownKeys(list *ast.ObjectList, allowed []string) (all []Diagnostic) {
	for _, item := range list.Items {
		if len(item.Keys) == 0 || len(all) == maxDiagnostics {
			continue
		}
		if key, _ := item.Keys[0].Token.Value().(string); !slices.Contains(allowed, key) {
			message := fmt.Sprintf("invalid key %.64q: want one of %s", key, strings.Join(allowed, ", "))
			all = append(all, errorAt(item.Keys[0].Token, message))
		}
	}
	return all
}

// locateError returns the smallest part of a stanza that causes err on its own: the path, a key or
// an element of a list. It asks the parser, and so needs no knowledge of the rules.
func locateError(stanza *ast.ObjectItem, body *ast.ObjectType, err error) token.Token {
	const maxTrials = 200
	path, trials := pathOf(stanza), 0
	causes := func(items ...*ast.ObjectItem) bool {
		trials++
		if trials > maxTrials {
			return false
		}
		_, got := parseRule(path, &ast.ObjectType{List: &ast.ObjectList{Items: items}})
		return got != nil && got.Error() == err.Error()
	}
	i := slices.IndexFunc(body.List.Items, func(item *ast.ObjectItem) bool { return causes(item) })
	if i < 0 || causes() {
		return firstToken(stanza)
	}
	item := body.List.Items[i]
	if list, ok := item.Val.(*ast.ListType); ok {
		for _, element := range list.List {
			literal, ok := element.(*ast.LiteralType)
			if ok && literal.Token.Pos.IsValid() &&
				causes(&ast.ObjectItem{Keys: item.Keys, Val: &ast.ListType{List: []ast.Node{literal}}}) {
				return literal.Token
			}
		}
	}
	return firstToken(item)
}

func firstToken(item *ast.ObjectItem) token.Token {
	if len(item.Keys) == 0 {
		return token.Token{Pos: item.Val.Pos()}
	}
	return item.Keys[0].Token
}

// errorPosition matches a position in an error of the HCL library. Not all errors have it in a
// field.
var errorPosition = regexp.MustCompile(`\bAt (\d+):(\d+): |^(\d+):(\d+): |\bat (\d+):(\d+) `)

func errorAt(t token.Token, message string) Diagnostic {
	return Diagnostic{
		Line: max(t.Pos.Line, 1), Column: max(t.Pos.Column, 1), Length: max(utf8.RuneCountInString(t.Text), 1),
		Message: errorPosition.ReplaceAllString(message, ""),
	}
}

func warningAt(t token.Token, message string) Diagnostic {
	d := errorAt(t, message)
	d.Warning = true
	return d
}

// tokenNames translates the names of tokens in the errors of the HCL library.
var tokenNames = strings.NewReplacer(
	"RBRACE", "}", "LBRACE", "{", "RBRACK", "]", "LBRACK", "[", "ASSIGN", "=", "COMMA", "a comma",
	"IDENT", "a word", "STRING", "a string", "EOF", "the end of the text",
)

func syntaxDiagnostic(text string, err error) Diagnostic {
	err = configtext.Explain(text, err)
	_, isLocated := errors.AsType[*parser.PosError](err)
	var syntax *json.SyntaxError
	if !isLocated && isJSON(text) && errors.As(json.Unmarshal([]byte(text), new(json.RawMessage)), &syntax) {
		return errorAt(token.Token{Pos: lastPosition(text[:syntax.Offset])}, syntax.Error())
	}
	at := token.Token{Pos: positionIn(err.Error())}
	if end := lastPosition(strings.TrimRight(text, " \t\r\n")); at.Pos.Line > end.Line {
		at.Pos = end
	}
	return errorAt(at, tokenNames.Replace(err.Error()))
}

// positionIn returns the position that a message names, if any.
func positionIn(message string) (at token.Pos) {
	if m := errorPosition.FindStringSubmatch(message); m != nil {
		at.Line, _ = strconv.Atoi(m[1] + m[3] + m[5])
		at.Column, _ = strconv.Atoi(m[2] + m[4] + m[6])
	}
	return at
}

// lastPosition returns the position of the last character of text.
func lastPosition(text string) token.Pos {
	lastLine := text[strings.LastIndexByte(text, '\n')+1:]
	return token.Pos{Line: strings.Count(text, "\n") + 1, Column: utf8.RuneCountInString(lastLine)}
}

func isJSON(text string) bool { return strings.HasPrefix(strings.TrimSpace(text), "{") }

// addJSONPositions sets the positions of the strings in a JSON policy, because the parser drops
// these positions. It relies on the syntax tree having the strings in the order of the text.
func addJSONPositions(text string, list *ast.ObjectList) {
	if !isJSON(text) {
		return
	}
	sc := jsonscanner.New([]byte(text))
	sc.Error = func(jsontoken.Pos, string) {} // the parser has accepted the text
	locate := func(t *token.Token) {
		for t.JSON && !t.Pos.IsValid() && !strings.Contains(t.Text, flagMark) {
			if next := sc.Scan(); next.Text == t.Text || next.Type == jsontoken.EOF {
				t.Pos = token.Pos{Line: max(next.Pos.Line, 1), Column: next.Pos.Column}
			}
		}
	}
	ast.Walk(list, func(n ast.Node) (ast.Node, bool) {
		switch n := n.(type) {
		case *ast.ObjectKey:
			locate(&n.Token)
		case *ast.LiteralType:
			locate(&n.Token)
		}
		return n, true
	})
}
