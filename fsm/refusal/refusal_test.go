package refusal

import (
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Members of earlier releases hash these texts, so the digest never changes.
func TestLegacyTextsNeverChange(t *testing.T) {
	const want = "576996a93372cd49eb4235212d84ba35ebb7957af62553e6b37e8c0216a80f42"
	h := sha256.New()
	for _, reason := range slices.Sorted(maps.Keys(legacyTexts)) {
		fmt.Fprintf(h, "%d %s\n", reason, legacyTexts[reason])
	}
	if got := fmt.Sprintf("%x", h.Sum(nil)); got != want {
		t.Errorf("the legacy texts have the digest %s, want %s", got, want)
	}
}

func TestLegacyText(t *testing.T) {
	for want, r := range map[string]*Refusal{
		"a lease of 1m0s and at most 1s":              New(InvalidLeaseTTL, time.Minute, time.Second),
		"unknown token type 7":                        New(UnknownTokenType, uint8(7)),
		`no notice "a\"%s\xff"`:                       New(NoticeNotFound, "a\"%s\xff"),
		"cannot create the token: the parent is dead": {Reason: TokenNotCreated, Cause: DeadParent},

		"the request was refused for reason 1, which this release does not know": New(1),
	} {
		if got := r.LegacyText(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestCallsMatchTheirTexts does for refusals what go vet does for fmt.Sprintf.
func TestCallsMatchTheirTexts(t *testing.T) {
	fset, reasons, used := token.NewFileSet(), map[string]Reason{}, map[string]bool{}
	inspect := func(pattern string, visit func(ast.Node)) {
		files, _ := filepath.Glob(pattern)
		for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
			file, err := parser.ParseFile(fset, name, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for n := range ast.Preorder(file) {
				visit(n)
			}
		}
	}
	inspect("reason.go", func(n ast.Node) {
		if spec, ok := n.(*ast.ValueSpec); ok {
			number, _ := strconv.Atoi(spec.Values[0].(*ast.BasicLit).Value)
			reasons[spec.Names[0].Name] = Reason(number)
		}
	})
	checkCall := func(n ast.Node) {
		call, ok := n.(*ast.CallExpr)
		if ok && strings.TrimPrefix(types.ExprString(call.Fun), "core.") == "Since" {
			// The version of a requirement is the argument of its refusal.
			slices.Reverse(call.Args)
		}
		for i := 0; ok && i < len(call.Args); i++ {
			name, isSelector := call.Args[i].(*ast.SelectorExpr)
			if !isSelector || fmt.Sprint(name.X) != "refusal" || reasons[name.Sel.Name] == 0 {
				continue
			}
			used[name.Sel.Name] = true
			r := &Refusal{Reason: reasons[name.Sel.Name], Args: make([]string, len(call.Args)-i-1)}
			if texts[r.Reason] == "" || strings.Contains(r.Error()+r.LegacyText(), "%!") {
				t.Errorf("%s: got %q and %q, want texts that use all arguments", fset.Position(call.Pos()), r.Error(), r.LegacyText())
			}
		}
	}
	inspect("../*/*.go", checkCall)
	inspect("../internal/*/*.go", checkCall)
	inspect("../internal/feature/*/*.go", checkCall)
	if len(used) != len(texts) || len(reasons) != len(texts) {
		t.Errorf("%d reasons, %d of them in use, and %d texts; want equal numbers", len(reasons), len(used), len(texts))
	}
}

// A legacy text is part of the state. Go 1.27 prints U+1FAE9, which Go 1.26 escapes.
func TestArgumentsAreQuotedAsInUnicode15(t *testing.T) {
	if got, want := fmt.Sprintf("%.2q", argument("ä\U0001fae9b")), `"ä\U0001fae9"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
