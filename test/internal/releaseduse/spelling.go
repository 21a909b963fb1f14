package main

import (
	"fmt"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

var (
	qualifiedName = regexp.MustCompile(`«([^»]+)»\.(\w+)`)
	nonWord       = regexp.MustCompile(`\W`)
)

// isHidden reports whether other programs cannot name o. They can still use values of a hidden type.
func isHidden(o types.Object) bool {
	return !o.Exported() || strings.Contains(o.Pkg().Path()+"/", "/internal/")
}

// name returns the name of o in the generated file. For a hidden type, it names both a variable that
// points to such a value, and a type parameter that stands for the type.
func (g *generator) name(o types.Object) string {
	prefix := nonWord.ReplaceAllString(strings.TrimPrefix(o.Pkg().Path(), g.module+"/"), "_")
	if isHidden(o) {
		return prefix + "_" + o.Name()
	}
	g.imports[fmt.Sprintf("import %s %q\n", prefix, o.Pkg().Path())] = true
	return prefix + "." + o.Name()
}

// spell returns t as source text, and the hidden types in it. It marks all named types in t as reached.
func (g *generator) spell(t types.Type) (text string, hidden []types.Object) {
	text = types.TypeString(t, func(p *types.Package) string { return "«" + p.Path() + "»" })
	text = qualifiedName.ReplaceAllStringFunc(text, func(qualified string) string {
		parts := qualifiedName.FindStringSubmatch(qualified)
		o := g.packages[parts[1]].Scope().Lookup(parts[2])
		if alias := g.aliases[types.Unalias(o.Type())]; alias != nil && isHidden(o) {
			o = alias
		}
		if !slices.Contains(g.reached, o) {
			g.reached = append(g.reached, o)
		}
		if isHidden(o) && !slices.Contains(hidden, o) {
			hidden = append(hidden, o)
		}
		return g.name(o)
	})
	return text, hidden
}

// instantiate applies a generic function or type to its own type parameters. It returns the instance,
// and the lists of parameters and arguments as source text, which are empty if t is not generic.
func (g *generator) instantiate(t types.Type) (instance types.Type, parameters, arguments string) {
	generic, ok := t.(interface{ TypeParams() *types.TypeParamList })
	if !ok || generic.TypeParams().Len() == 0 {
		return t, "", ""
	}
	var list []types.Type
	for p := range generic.TypeParams().TypeParams() {
		constraint, _ := g.spell(p.Constraint())
		parameters += fmt.Sprintf("%s %s,", p, constraint)
		arguments += fmt.Sprintf("%s,", p)
		list = append(list, p)
	}
	instance, _ = types.Instantiate(nil, t, list, false) // fails only with validation
	return instance, "[" + parameters + "]", "[" + arguments + "]"
}

// requireType requires that pointer points to exactly t, or with the tilde "~" to a type based on t.
// The compiler infers the hidden types in t, which must be the same wherever they occur.
func (g *generator) requireType(pointer, tilde string, t types.Type) {
	text, hidden := g.spell(t)
	if len(hidden) == 0 {
		if tilde != "" {
			pointer = fmt.Sprintf("(*(%s))(%s)", text, pointer)
		}
		g.printf("var _ *(%s) = %s", text, pointer)
		return
	}
	var parameters string
	for _, o := range hidden {
		if types.Comparable(o.Type()) { // it may be the key of a map
			parameters += g.name(o) + " comparable, "
		} else {
			parameters += g.name(o) + " any, "
		}
	}
	if tilde != "" {
		parameters, text = parameters+"T ~"+text, "T"
	}
	for _, o := range hidden {
		infer := fmt.Sprint("infer", g.declarations.Len())
		fmt.Fprintf(&g.declarations, "func %s[%s](*(%s)) *%s { return nil }\n", infer, parameters, text, g.name(o))
		if !g.declared[o] {
			g.declared[o] = true
			fmt.Fprintf(&g.declarations, "var %s = %s(%s)\n", g.name(o), infer, pointer)
		}
		g.printf("%s = %s(%s)", g.name(o), infer, pointer)
	}
}
