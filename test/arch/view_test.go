package arch

import (
	"go/ast"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"
)

// operandSet has a bit for each operand of a function: the receiver, and then the parameters.
type operandSet uint64

// effects describes what the functions of the state machine do with their operands, by their full names. The
// analysis follows assignments, calls and returned pointers, but no function values or interfaces.
type effects struct {
	writes  map[string]operandSet // the operands into whose memory a function stores
	returns map[string]operandSet // those into whose memory its results point
}

func effectsOf(functions map[string]*typedFunc) *effects {
	e := &effects{writes: map[string]operandSet{}, returns: map[string]operandSet{}}
	for changed := true; changed; {
		changed = false
		for name, fn := range functions {
			writes, returns := e.scan(fn)
			changed = changed || writes&^e.writes[name] != 0 || returns&^e.returns[name] != 0
			e.writes[name] |= writes
			e.returns[name] |= returns
		}
	}
	return e
}

func (e *effects) scan(fn *typedFunc) (writes, returns operandSet) {
	s := effectScan{e, fn, map[types.Object]operandSet{}}
	operands := slices.Collect(fn.Signature().Params().Variables())
	if receiver := fn.Signature().Recv(); receiver != nil {
		operands = slices.Insert(operands, 0, receiver)
	}
	for i, operand := range operands {
		s.variables[operand] = 1 << i
	}
	for n := range ast.Preorder(fn.decl) {
		switch n := n.(type) {
		case *ast.AssignStmt:
			for i, target := range n.Lhs {
				writes |= s.location(target)
				s.assign(target, n.Rhs[min(i, len(n.Rhs)-1)])
			}
		case *ast.RangeStmt:
			s.assign(n.Value, n.X)
		case *ast.IncDecStmt:
			writes |= s.location(n.X)
		case *ast.CallExpr:
			if builtin := typeName(n.Fun); builtin == "delete" || builtin == "clear" || builtin == "copy" {
				writes |= s.pointsInto(n.Args[0])
			}
			writes |= s.passed(n, e.writes)
		case *ast.ReturnStmt:
			for _, result := range n.Results {
				if isReference(fn.info.TypeOf(result)) {
					returns |= s.pointsInto(result)
				}
			}
		}
	}
	return writes, returns
}

// effectScan follows the operands through the body of one function.
type effectScan struct {
	*effects
	fn        *typedFunc
	variables map[types.Object]operandSet
}

// assign lets a variable stand for the operands to which a reference leads. Other values are copies.
func (s effectScan) assign(target, value ast.Expr) {
	if name, ok := target.(*ast.Ident); ok {
		if variable := s.fn.info.ObjectOf(name); variable != nil && isReference(variable.Type()) {
			s.variables[variable] |= s.pointsInto(value)
		}
	}
}

// location returns the operands in whose memory e lies.
func (s effectScan) location(e ast.Expr) operandSet {
	var outer ast.Expr
	switch e := ast.Unparen(e).(type) {
	case *ast.SelectorExpr:
		outer = e.X
	case *ast.IndexExpr:
		outer = e.X
	case *ast.StarExpr:
		outer = e.X
	default:
		return 0
	}
	if isReference(s.fn.info.TypeOf(outer)) {
		return s.pointsInto(outer)
	}
	return s.location(outer)
}

// pointsInto returns the operands to whose memory the value of e leads.
func (s effectScan) pointsInto(e ast.Expr) operandSet {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return s.variables[s.fn.info.ObjectOf(e)]
	case *ast.SelectorExpr:
		return s.pointsInto(e.X)
	case *ast.IndexExpr:
		return s.pointsInto(e.X)
	case *ast.SliceExpr:
		return s.pointsInto(e.X)
	case *ast.StarExpr:
		return s.pointsInto(e.X)
	case *ast.TypeAssertExpr:
		return s.pointsInto(e.X)
	case *ast.UnaryExpr:
		return s.location(e.X)
	case *ast.CallExpr:
		return s.passed(e, s.returns)
	}
	return 0
}

// passed returns the operands that a call passes where the callee has one of its own operands in selected.
func (s effectScan) passed(call *ast.CallExpr, selected map[string]operandSet) (found operandSet) {
	callee, operands := s.fn.callee(call)
	if callee == nil {
		return 0
	}
	for i, operand := range operands {
		switch receiver := callee.Signature().Recv(); {
		case selected[callee.Origin().FullName()]&(1<<i) == 0:
		case i == 0 && receiver != nil && isPointer(receiver.Type()) && !isPointer(s.fn.info.TypeOf(operand)):
			found |= s.location(operand) // the call takes its address
		default:
			found |= s.pointsInto(operand)
		}
	}
	return found
}

func isReference(t types.Type) bool {
	if t == nil {
		return false
	}
	switch t.Underlying().(type) {
	case *types.Pointer, *types.Map, *types.Slice, *types.Interface:
		return true
	}
	return false
}

// writingMethods returns the exported methods of t that store into the memory to which a value of t leads.
func (e *effects) writingMethods(t types.Type) (names []string) {
	for method := range types.NewMethodSet(t).Methods() {
		if fn := method.Obj().(*types.Func); fn.Exported() && e.writes[fn.Origin().FullName()]&1 != 0 {
			names = append(names, fn.Name())
		}
	}
	return names
}

// addHeldTypes adds the named types in which a value of t keeps its state.
func addHeldTypes(held map[string]bool, t types.Type) {
	if name := qualifiedName(t); name != "" {
		if held[withoutPointer(t).String()] || !strings.HasPrefix(name, module+"/") {
			return
		}
		held[withoutPointer(t).String()] = true
	}
	for _, field := range fieldsOf(t) {
		addHeldTypes(held, field.Type())
	}
	if container, ok := withoutPointer(t).Underlying().(interface{ Elem() types.Type }); ok {
		addHeldTypes(held, container.Elem())
	}
}

// isPlainData reports whether all fields of a struct are exported. Its methods can do nothing that an assignment
// could not, and Go cannot prevent those.
func isPlainData(t types.Type) bool {
	fields := fieldsOf(t)
	return fields != nil && !slices.ContainsFunc(fields, func(f *types.Var) bool { return !f.Exported() })
}

// workspaces are made for one search of a copy of the state, and their methods write only that search's notes.
var workspaces = []string{
	module + "/fsm/forest.LiveView", module + "/fsm/forest.Selection", module + "/fsm/forest.Revocation",
	module + "/" + viewLayer + ".Past",
}

// TestViewsCannotWrite: no method of a view changes the state, and a view hands out no part of the state that
// has such a method.
func TestViewsCannotWrite(t *testing.T) {
	imports, functions := coreImporter(t), map[string]*typedFunc{}
	for _, files := range builtPackages(t, (*file).inMachine) {
		maps.Copy(functions, typedFunctions(t, imports, files))
	}
	e, held := effectsOf(functions), map[string]bool{}
	for _, fn := range functions {
		if fn.Name() == "BelongsTo" { // of an area
			addHeldTypes(held, fn.Signature().Recv().Type())
		}
	}
	fsm, err := imports.Import(module + "/fsm")
	if err != nil {
		t.Fatal(err)
	}
	writersFrom := func(names ...string) (found []string) {
		r := reach{seen: map[string]bool{}, visit: func(t types.Type, way string) bool {
			name := qualifiedName(t)
			isState := held[withoutPointer(t).String()] && !isPlainData(t) || strings.HasPrefix(name, module+"/"+viewLayer+".")
			if isState && !slices.Contains(workspaces, name) {
				for _, method := range e.writingMethods(t) {
					found = append(found, way+"."+method)
				}
			}
			return strings.HasPrefix(name, module+"/") || strings.HasPrefix(name, "iter.")
		}}
		for _, name := range names {
			r.from(fsm.Scope().Lookup(name).Type(), name)
		}
		return found
	}
	for _, way := range writersFrom("ScopeView", "ClusterView", "FrozenScope", "FrozenCluster", "PastView") {
		t.Errorf("%s can change the state: return a copy, or a reader of package view", way)
	}

	// The accessors of the machine itself show that the analysis finds writers.
	found := writersFrom("Machine")
	for _, want := range []string{".DeleteEntity", ".SetStorage", ".EndTree", ".BumpEpoch", ".Reclaim"} {
		if !slices.ContainsFunc(found, func(way string) bool { return strings.HasSuffix(way, want) }) {
			t.Errorf("the method %s of an area was not recognized as a writer", want)
		}
	}
}
