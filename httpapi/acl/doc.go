// Package acl parses ACL policies, compiles them and authorizes requests.
//
// Contract: Parse turns text (HCL or JSON) into the rules that the state machine stores. Compile
// turns the rules of all policies of a token into an ACL. An ACL is immutable and safe for
// concurrent use. No input causes a panic or exhausts the stack. The result of Parse is valid
// UTF-8, because the state machine stops on invalid text.
//
// Invariants: exactly one permission decides about a path. It merges the rules that all policies
// have for the same pattern. The order of the policies does not matter.
//
// Templates stay unexpanded in a compiled ACL, so all entities share it. ACL.For binds the values
// of one entity, and the ACL then decides as if they were written into the patterns. A value is
// never a wildcard. A grant with a missing or unsafe value matches nothing. A deny with a missing
// or unsafe value matches every path that some value would match, and overrides all other rules.
//
// Limit adds the inline rules and the ceilings of a token to its ACL. Each of them must then allow
// a request too, so they can only take rights away.
//
// A deny of a secret's name also holds for its paths in KV version 2, unless a more specific rule
// grants the path. ACL.WithMounts tells an ACL where these paths are.
//
// A constraint on parameters judges a request twice: as it is written, like Vault, and as its handler
// uses it, after conversions and defaults and under all names of a field. Both must allow it.
//
// One linter finds the rules that cannot have the effect that their author evidently wants. Review
// presents its results for the write of a policy, Diagnose for an editor, ReviewPaths for the test
// of a request, and ReviewInline for a new token.
//
// Change tells what the holders of a policy would gain and lose by a write. For an access review,
// CapabilitiesOn, RuleOf and FindRootGrant tell what an ACL grants, and by which rules.
//
// The rules are those of Vault 1.21 with three later security fixes:
//   - A deny below a listed folder also applies to LIST of the folder with its slash.
//   - The most specific rule that grants list wins among those that no deny outranks.
//   - Values of "policies" are compared in their stored form: lower case, without surrounding
//     space.
//
// # Decisions
//
// Only a pattern that spells out sys/grove/undo/ grants the paths below it; named_grant.go lists
// all such paths. Otherwise an upgrade would give the rights of root to every policy that grants
// sys/grove/*. A switch for the route is no alternative, because it would be off when an undo is
// first needed.
package acl
