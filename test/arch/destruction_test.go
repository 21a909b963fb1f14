package arch

import (
	"go/ast"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
)

// destructiveFunctions delete, truncate, rename or overwrite files, by import path. The libraries do so
// in the folders that they open.
var destructiveFunctions = map[string][]string{
	"os":                    {"Create", "OpenFile", "OpenRoot", "Remove", "RemoveAll", "Rename", "Truncate", "WriteFile"},
	"io/ioutil":             {"WriteFile"},
	"syscall":               destructiveSystemCalls,
	"golang.org/x/sys/unix": destructiveSystemCalls,

	module + "/cluster/disk": {"FinishReplacements", "ReplaceDir", "WriteFile"},
	module + "/cluster/internal/datadir": {
		"DeleteBatch", "FinishSuperseded", "KeepAll", "MarkSuperseded", "RemoveFolder", "RemoveLeftovers", "SetAside",
	},
	module + "/cmd/grove/outfile":  {"Create"},
	module + "/internal/fileowner": {"OpenFile", "WriteFile"},

	"github.com/hashicorp/raft": {
		"NewFileSnapshotStore", "NewFileSnapshotStoreWithLogger", "NewRaft", "RecoverCluster",
	},
	"github.com/hashicorp/raft-wal":                 {"Open"},
	"github.com/hashicorp/raft-boltdb/v2":           {"New", "NewBoltStore"},
	"github.com/hashicorp/consul-template/renderer": {"AtomicWrite", "Render"},
	"go.etcd.io/bbolt":                              {"Open"},
}

var destructiveSystemCalls = []string{
	"Creat", "Ftruncate", "Open", "Openat", "Rename", "Renameat", "Renameat2", "Rmdir", "Truncate", "Unlink", "Unlinkat",
}

// destructiveMethods are recognized by their names, in the folders that handle logs and stores.
var destructiveMethods = map[string][]string{
	"cluster":          {"CommitState", "DeleteRange", "GiveUpMissing", "ResetAcknowledged"},
	"cluster/archive":  storeMethods,
	"cluster/archiver": storeMethods,
	"cluster/backup":   append([]string{"Restore"}, storeMethods...),
	"cluster/s3": {
		"CompleteMultipartUpload", "ComposeObject", "CopyObject", "Delete", "FPutObject", "PutObject",
		"RemoveBucket", "RemoveObject", "RemoveObjects",
	},
}

var storeMethods = []string{"Delete", "Prune", "Replace", "Upload", "UploadIfMissing"}

// destructiveUses returns the destructive calls of a file by the function that contains them, which is
// named like "cluster/raftlog.Log.DeleteRange".
func destructiveUses(f *file) map[string][]string {
	uses := map[string][]string{}
	if f.isTest() || f.in("test", "scripts", "fsm") || strings.HasSuffix(f.dir(), "test") {
		return uses
	}
	packages := importsByName(f)
	for _, decl := range f.ast.Decls {
		place, harmless := f.dir()+"."+declarationName(decl), map[ast.Expr]bool{}
		for n := range ast.Preorder(decl) {
			switch n := n.(type) {
			case *ast.CallExpr:
				harmless[n.Fun] = overwritesNothing(n)
			case *ast.AssignStmt:
				for _, field := range n.Lhs {
					harmless[field] = true
				}
			case *ast.SelectorExpr:
				if use := destructiveUse(f, packages, n); use != "" && !harmless[n] {
					uses[place] = append(uses[place], use)
				}
			}
		}
	}
	return uses
}

func importsByName(f *file) map[string]string {
	packages := map[string]string{}
	for _, spec := range f.ast.Imports {
		imported := strings.Trim(spec.Path.Value, `"`)
		name := strings.NewReplacer("raft-wal", "wal", "-", "").Replace(path.Base(strings.TrimSuffix(imported, "/v2")))
		if spec.Name != nil {
			name = spec.Name.Name
		}
		packages[name] = imported
	}
	return packages
}

func declarationName(decl ast.Decl) string {
	fn, ok := decl.(*ast.FuncDecl)
	switch {
	case !ok:
		return "var"
	case fn.Recv == nil:
		return fn.Name.Name
	}
	return strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*") + "." + fn.Name.Name
}

// overwritesNothing recognizes a call that opens a file to read, append or create it, or rounds a time.
func overwritesNothing(call *ast.CallExpr) bool {
	switch name := types.ExprString(call.Fun); {
	case strings.HasSuffix(name, ".OpenFile") && len(call.Args) == 3:
		flags := types.ExprString(call.Args[1])
		return containsAny(flags, "O_RDONLY", "O_APPEND", "O_EXCL") && !strings.Contains(flags, "O_TRUNC")
	case strings.HasSuffix(name, ".Truncate") && len(call.Args) == 1:
		return containsAny(types.ExprString(call.Args[0]), "time.", "interval", "Step")
	}
	return false
}

func destructiveUse(f *file, packages map[string]string, s *ast.SelectorExpr) string {
	name := s.Sel.Name
	if x, ok := s.X.(*ast.Ident); ok && packages[x.Name] != "" {
		if slices.Contains(destructiveFunctions[packages[x.Name]], name) {
			return x.Name + "." + name
		}
		return ""
	}
	for folder, methods := range destructiveMethods {
		if f.in(folder) && slices.Contains(methods, name) {
			return name
		}
	}
	if name == "Truncate" && (f.in("cluster") || packages["os"] != "") {
		return name
	}
	return ""
}

// TestEveryDestructivePlaceIsListed holds the rule that Grove never destroys what it has not replaced.
func TestEveryDestructivePlaceIsListed(t *testing.T) {
	found := map[string][]string{}
	for _, f := range load(t) {
		for place, uses := range destructiveUses(f) {
			found[place] = append(found[place], uses...)
		}
	}
	for _, p := range destructivePlaces {
		if got := strings.Join(found[p.function], " "); got != p.calls || p.reason == "" {
			t.Errorf("%s: got the calls %q, want %q: check that the reason in destructivePlaces still holds, "+
				"and update the entry", p.function, got, p.calls)
		}
		delete(found, p.function)
	}
	for _, place := range slices.Sorted(maps.Keys(found)) {
		t.Errorf("a function can destroy data: add it to destructivePlaces with the reason why that is safe:\n"+
			"{%q, %q, \"\"},", place, strings.Join(found[place], " "))
	}
}

func TestEveryDestructivePlaceIsListedCanFail(t *testing.T) {
	for s, want := range map[snippet]string{
		{"cluster/a.go", `import "os"; func f() { os.RemoveAll(d); os.RemoveAll(e) }`}:    "os.RemoveAll os.RemoveAll",
		{"cmd/a.go", `import sys "os"; func f() { write(sys.Rename) }`}:                   "sys.Rename",
		{"httpapi/a.go", `import "os"; func f() { os.OpenFile(n, os.O_TRUNC, 0) }`}:       "os.OpenFile",
		{"engine/a.go", `import "os"; func f() { file.Truncate(0) }`}:                     "Truncate",
		{"cluster/a.go", `import "github.com/hashicorp/raft-wal"; func f() { wal.Open }`}: "wal.Open",
		{"cluster/backup/a.go", `func f() { bucket.Delete(ctx, key) }`}:                   "Delete",
		{"cluster/a.go", `import "os"; func f() { os.OpenFile(n, os.O_EXCL, 0) }`}:        "",
		{"cluster/a.go", `func f() { now.Truncate(time.Second) }`}:                        "",
		{"cluster/a_test.go", `import "os"; func f() { os.Remove(n) }`}:                   "",
	} {
		f := s.file(t)
		if got := strings.Join(destructiveUses(f)[f.dir()+".f"], " "); got != want {
			t.Errorf("%s: got %q, want %q", s.source, got, want)
		}
	}
}
