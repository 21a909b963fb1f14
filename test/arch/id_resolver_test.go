package arch

import (
	"fmt"
	"go/ast"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestScopedCommandsResolveIDs follows each ID in a scoped command from its method Apply through the
// core and the features. The ID may reach a table only through a resolver; fsm/internal/core/id_resolvers.go
// has the reason. A comment "// scope: why" exempts a line or a function.
func TestScopedCommandsResolveIDs(t *testing.T) {
	flow := newIDFlow(t)
	commands := flow.checkCommands("fsm")
	for _, finding := range flow.found {
		t.Error(finding)
	}
	if commands < 50 || !flow.tables[module+"/fsm/forest.Forest"] {
		t.Errorf("%d scoped commands and %d tables found: the search is broken", commands, len(flow.tables))
	}
}

func TestScopedCommandsResolveIDsCanFail(t *testing.T) {
	const start = `import (
	"slices"
	"` + module + `/fsm/identity"
	"` + module + `/fsm/internal/core"
	"` + module + `/fsm/internal/feature/leases"
	"` + module + `/fsm/token"
)
var _, _ = leases.Of, slices.Max[[]int]
type C struct {
	Caller        core.Caller
	Target        core.Target
	Others        []token.Accessor
	Change        identity.GroupChange
	LeaseID, Name string
}
func find(m *core.Machine, a token.Accessor) bool { return m.Tokens.Forest.FindAccessor(a) != 0 }
func (*C) Scoped() {}
func (c *C) Apply(m *core.Machine, x *core.ApplyContext) {
`
	flow := newIDFlow(t)
	for i, c := range []struct {
		name, body string
		refused    bool
	}{
		{"raw lookup", "m.Tokens.FindLive(c.Target)", true},
		{"resolver", "x.ResolveToken(m, c.Target)", false},
		{"raw lookup after the resolver", "x.ResolveToken(m, c.Target)\nm.Tokens.Forest.Find(c.Target.Token)", true},
		{"result of the resolver", "m.Tokens.Forest.Find(x.ResolveEndedToken(m, c.Target).Token)", false},
		{"through a variable and a function", "for _, a := range c.Others {\nfind(m, a)\n}", true},
		{"through a closure", "_ = slices.IndexFunc(c.Others, func(a token.Accessor) bool { return find(m, a) })", true},
		{"through a literal", "m.Tokens.FindLive(core.Target{Accessor: c.Others[0]})", true},
		{"through a hook", "m.Hooks.RevokingUnknown[0](m, c.Target)", true},
		{"as a text", "m.Identities().OfToken(c.Change.ID.String())", true},
		{"inside of a change", "m.Identities().PutGroup(&c.Change, identity.Stamp{})", true},
		{"table of a resolver", "s := x.Identities(m)\ns.PutGroup(&c.Change, identity.Stamp{})", false},
		{"string that is an ID", "leases.Of(m).Get(c.LeaseID, 0)", true},
		{"name", "m.Rules.Policy(c.Name)", false},
		{"caller", "m.Tokens.Forest.Find(c.Caller.Token)", false},
		{"with a reason", "// scope: it is new\nm.Tokens.FindLive(c.Target)", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := fmt.Sprint(featureLayer, "/toy", i)
			flow.addPackage(t, []*file{snippet{dir + "/a.go", start + c.body + "\n}"}.file(t)})
			flow.found, flow.visited = nil, map[*types.Var]bool{}
			if flow.checkCommands(dir); c.refused != (len(flow.found) > 0) {
				t.Errorf("got the findings %q, want refused=%v", flow.found, c.refused)
			}
		})
	}
}

// An ID has one of these types, or is a text in a field with such a name.
var (
	idTypes   = []string{"fsm/token.Hash", "fsm/token.Accessor", "fsm/token.BudgetID", "fsm/identity.ID"}
	idField   = regexp.MustCompile(`(ID|Accessor|Entity|Entitie|Group|Lease|Method|Mount)s?$`)
	ofCallers = []string{coreLayer + ".Caller", coreLayer + ".BatchToken"} // the machine checks these itself
)

// idFlow holds the type-checked functions of the core and the features, and the findings in them.
type idFlow struct {
	imports   types.Importer
	functions map[string]*typedFunc // by their full names
	// tables has the machine, and the types of the leaf packages in which areas keep their state.
	tables  map[string]bool
	visited map[*types.Var]bool // the parameters that were followed
	found   []string
}

func newIDFlow(t *testing.T) *idFlow {
	flow := &idFlow{
		imports: coreImporter(t), functions: map[string]*typedFunc{}, visited: map[*types.Var]bool{},
		tables: map[string]bool{module + "/" + coreLayer + ".Machine": true},
	}
	for _, files := range builtPackages(t, func(f *file) bool { return f.inMachine() && f.in(coreLayer, featureLayer) }) {
		flow.addPackage(t, files)
	}
	return flow
}

func (flow *idFlow) addPackage(t *testing.T, files []*file) {
	t.Helper()
	for name, fn := range typedFunctions(t, flow.imports, files) {
		if flow.functions[name] = fn; fn.Name() == "BelongsTo" {
			flow.addTables(fn.Signature().Recv().Type())
		}
	}
}

// addTables adds the tables of an area, or of a part of one.
func (flow *idFlow) addTables(area types.Type) {
	for _, field := range fieldsOf(area) {
		switch name := qualifiedName(field.Type()); {
		case flow.tables[name] || fieldsOf(field.Type()) == nil:
		case strings.HasPrefix(name, module+"/"+coreLayer) || strings.HasPrefix(name, module+"/"+featureLayer):
			if !isPointer(field.Type()) { // a pointer leads to another area
				flow.addTables(field.Type())
			}
		default:
			flow.tables[name] = true
		}
	}
}

// isTable also holds for a handle that points to a table, such as forest.Ownership.
func (flow *idFlow) isTable(t types.Type) bool {
	return flow.tables[qualifiedName(t)] || slices.ContainsFunc(fieldsOf(t), func(f *types.Var) bool {
		return isPointer(f.Type()) && flow.tables[qualifiedName(f.Type())]
	})
}

// checkCommands follows the scoped commands below a folder, and returns their number.
func (flow *idFlow) checkCommands(dir string) (n int) {
	for _, name := range slices.Sorted(maps.Keys(flow.functions)) {
		receiver, isApply := strings.CutSuffix(name, ".Apply")
		if fn := flow.functions[name]; isApply && fn.file.in(dir) && flow.functions[receiver+".Scoped"] != nil {
			flow.follow(fn, fn.Signature().Recv(), "")
			n++
		}
	}
	return n
}

// follow searches a function for the uses of a parameter that has unresolved IDs. callers lists the calls
// that lead there.
func (flow *idFlow) follow(fn *typedFunc, param *types.Var, callers string) {
	if flow.visited[param] || fn.file.reasons("scope")[fn.file.line(fn.decl)] {
		return
	}
	flow.visited[param] = true
	s := idScan{flow, fn, callers, map[types.Object]bool{param: true}, map[types.Object]bool{}}
	for n := range ast.Preorder(fn.decl.Body) {
		switch n := n.(type) {
		case *ast.AssignStmt:
			for i, variable := range n.Lhs {
				s.assign(variable, n.Rhs[min(i, len(n.Rhs)-1)])
			}
		case *ast.ValueSpec:
			for i := 0; i < len(n.Names) && n.Values != nil; i++ {
				s.assign(n.Names[i], n.Values[min(i, len(n.Values)-1)])
			}
		case *ast.RangeStmt:
			s.assign(n.Key, n.X)
			s.assign(n.Value, n.X)
		case *ast.IndexExpr:
			if _, isField := n.X.(*ast.SelectorExpr); isField && s.hasID(n.Index) {
				s.report(n)
			}
		case *ast.CallExpr:
			s.checkCall(n)
		}
	}
}

// idScan is one pass over a function, in the order of its text.
type idScan struct {
	flow    *idFlow
	fn      *typedFunc
	callers string
	// These are the variables with unresolved IDs, and those with the result of a resolver.
	unresolved, resolved map[types.Object]bool
}

func (s *idScan) report(n ast.Node) {
	s.flow.found = append(s.flow.found, s.fn.file.at(n,
		`an ID of a scoped command reaches a table: use a resolver, or say "// scope: …" why none is needed%s`, s.callers))
}

// assign passes the marks of a value to a variable. A struct gets the IDs of its fields.
func (s *idScan) assign(to, value ast.Expr) {
	switch to := to.(type) {
	case *ast.Ident:
		v := s.fn.info.ObjectOf(to)
		s.unresolved[v], s.resolved[v] = s.unresolved[v] || s.hasID(value), s.isResolved(value)
	case *ast.SelectorExpr:
		if s.hasID(value) && !isPointer(s.fn.info.TypeOf(to.X)) {
			s.assign(to.X, value)
		}
	}
}

// hasID reports whether the value of e may contain an unresolved ID.
func (s *idScan) hasID(e ast.Expr) bool {
	t := s.fn.info.TypeOf(e)
	if t == nil || s.fn.file.reasons("scope")[s.fn.file.line(e)] || !holdsID(t, true) {
		return false
	}
	switch e := e.(type) {
	case *ast.Ident:
		return s.unresolved[s.fn.info.ObjectOf(e)]
	case *ast.SelectorExpr:
		return holdsID(t, idField.MatchString(e.Sel.Name)) && s.hasID(e.X)
	case *ast.BinaryExpr:
		return s.hasID(e.X) || s.hasID(e.Y)
	case *ast.CompositeLit:
		return slices.ContainsFunc(e.Elts, func(element ast.Expr) bool {
			if pair, ok := element.(*ast.KeyValueExpr); ok {
				element = pair.Value
			}
			return s.hasID(element)
		})
	case *ast.CallExpr:
		_, operands := s.fn.callee(e)
		return !s.isResolved(e) && slices.ContainsFunc(operands, s.hasID)
	}
	inner := operandOf(e)
	return inner != nil && s.hasID(inner)
}

// isResolved reports whether e comes from a resolver: a method of the ApplyContext, or a function that
// takes one and whose name starts with "resolve".
func (s *idScan) isResolved(e ast.Expr) bool {
	isContext := func(e ast.Expr) bool {
		return qualifiedName(s.fn.info.TypeOf(e)) == module+"/"+coreLayer+".ApplyContext"
	}
	switch e := e.(type) {
	case *ast.Ident:
		return s.resolved[s.fn.info.ObjectOf(e)]
	case *ast.CallExpr:
		callee, operands := s.fn.callee(e)
		if callee != nil && callee.Signature().Recv() != nil {
			return isContext(operands[0]) || s.isResolved(operands[0])
		}
		return callee != nil && strings.HasPrefix(strings.ToLower(callee.Name()), "resolve") &&
			slices.ContainsFunc(operands, isContext)
	}
	inner := operandOf(e)
	return inner != nil && s.isResolved(inner)
}

// checkCall follows the IDs into a function of the core or a feature. It reports any other function that
// gets them together with a table, and a function value, such as a hook.
func (s *idScan) checkCall(call *ast.CallExpr) {
	callee, operands := s.fn.callee(call)
	if s.isResolved(call) || !slices.ContainsFunc(operands, s.hasID) {
		return
	}
	if callee == nil {
		if s.fn.info.Types[call.Fun].IsValue() { // and no conversion or built-in function
			s.report(call)
		}
		return
	}
	callee = callee.Origin()
	known := s.flow.functions[callee.FullName()]
	if known != nil {
		callee = known.Func
	}
	params := slices.Collect(callee.Signature().Params().Variables())
	if receiver := callee.Signature().Recv(); receiver != nil {
		params = slices.Insert(params, 0, receiver)
	}
	for i, operand := range operands {
		param := params[min(i, len(params)-1)]
		_, isElement := param.Type().(*types.TypeParam) // a generic table cannot look into it
		switch closure, isClosure := operand.(*ast.FuncLit); {
		case isClosure && known == nil: // as for slices.ContainsFunc
			for v := range s.fn.info.TypeOf(closure).(*types.Signature).Params().Variables() {
				s.unresolved[v] = true
			}
		case isElement || !s.hasID(operand):
		case known != nil:
			s.flow.follow(known, param, "\n\t"+s.fn.file.at(call, "calls %s", callee.Name())+s.callers)
		case slices.ContainsFunc(params, func(p *types.Var) bool { return s.flow.isTable(p.Type()) }):
			s.report(call)
			return
		}
	}
}

// operandOf returns the x of (x), *x, &x, x.f, x[i] and x[i:j], and nil for any other expression.
func operandOf(e ast.Expr) ast.Expr {
	switch e := e.(type) {
	case *ast.ParenExpr:
		return e.X
	case *ast.StarExpr:
		return e.X
	case *ast.UnaryExpr:
		return e.X
	case *ast.SelectorExpr:
		return e.X
	case *ast.IndexExpr:
		return e.X
	case *ast.SliceExpr:
		return e.X
	}
	return nil
}

// holdsID reports whether a value of type t can be an ID, or contain one in an exported field.
func holdsID(t types.Type, textIsID bool, enclosing ...*types.Struct) bool {
	switch name := strings.TrimPrefix(qualifiedName(t), module+"/"); {
	case slices.Contains(idTypes, name):
		return true
	case slices.Contains(ofCallers, name):
		return false
	}
	switch t := t.Underlying().(type) {
	case *types.Basic:
		return textIsID && (t.Info()&types.IsString != 0 || t.Kind() == types.Byte)
	case interface{ Elem() types.Type }:
		return holdsID(t.Elem(), textIsID, enclosing...)
	case *types.Tuple:
		return slices.ContainsFunc(slices.Collect(t.Variables()), func(v *types.Var) bool { return holdsID(v.Type(), textIsID) })
	case *types.Struct:
		return !slices.Contains(enclosing, t) && slices.ContainsFunc(fieldsOf(t), func(f *types.Var) bool {
			return f.Exported() && holdsID(f.Type(), idField.MatchString(f.Name()), append(enclosing, t)...)
		})
	}
	return false
}
