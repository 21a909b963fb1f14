package cli

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestIdentityCommands(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	for _, method := range []string{"staff", "lab"} {
		s.CreateBob(method)
		s.Login(method, "pw").Want(200)
	}
	runScript(t, s, "identity", `entity update staff:bob -name=../bob -metadata=a=1 -metadata=b=2 -policy=p → Updated entity: ../bob
entity update ../bob -name=bob -metadata=a= -policy= → Updated entity: bob
entity read bob -field=metadata → map[b:2]
entity read bob -field=policies → []
!entity update bob → one of the flags
!entity create BOB → exists already
!entity read amy → No entity has the name, ID or alias "amy"
!entity read ldap:amy → No login method has the path "ldap"
entity create amy → id
!alias add amy lab bob → belongs to the entity
alias add amy auth/lab/ amy → Added alias
alias list amy → auth/lab/
lookup lab amy -field=name → amy
alias remove lab amy → Removed alias lab:amy from amy
!lookup lab amy → No entity has the alias
alias create lab carol → canonical_id
!alias create lab carol → exists already
merge lab:bob -into=bob → Merged lab:bob into bob
entity list -search=bob → staff:bob
entity list -limit=1 → 1 of 3 entities. For more, add -all or -after="amy"
entity list -all -format=json → "count": 3
group create shop -policy=p → id
group create team → id
group add shop team -subgroups → has 1 subgroup (before: 0)
group add team bob amy bob → has 2 members
group remove team amy → has 1 member (before: 2)
entity list -group=shop -limit=0 → 1 entity
group list -entity=bob → shop
group create ext -external → id
!group add ext bob → is external
group link ext lab devs → Linked
group link ext lab ops → Linked
group list -search=ops → external (lab:ops)
group unlink lab:ops → Unlinked group: ext
!group unlink ext → not linked
group delete ext → Deleted group: ext
!add-person dana → No login method has the path "userpass"
!add-person dana -method=token → no person has an account
!add-person dana -method=lab -passcodes= → -passcodes is empty
!add-person dana -method=lab -field=password → use -format=json
!add-person dana -method=lab -ask-password → password is empty
!add-person amy -method=lab → does not have the account lab:amy
add-person Dana -method=lab -group=shop → Password:
add-person Dana -method=lab -group=shop -format=json → keeps its password
group list -entity=lab:dana → shop
show bob → 2 tokens in 2 trees, and 0 leases
disable bob → Disabled
show bob → bob (disabled)
enable bob → Enabled
!offboard bob → without a terminal
!offboard bob -yes -expect=1 → 409
offboard bob -dry-run → its user can log in again
offboard bob -disable -dry-run → Would revoke 2 tokens and 0 leases, and disable the entity
offboard bob -disable -yes -idempotency-key=k → Revoked 2 tokens and 0 leases, and disabled the entity
group remove team bob → has 0 members
entity delete bob → Deleted entity: bob
!prune -yes → -unused-for is needed
!prune -unused-for=90d -method= -yes → No login method
prune -unused-for=90d -method=lab -dry-run → Would delete 0 entities
prune -unused-for=90d -yes → Deleted 0 entities
!add-team Sales → lower-case letters
!add-team shop → the group shop exists with other settings
!add-team auth → is reserved
!add-team cubbyhole → the KV engine cubbyhole exists with other settings
add-team sales → Created the login enforcement sales
add-team sales → Kept the login enforcement sales
add-team hr → Kept the login method userpass
add-person eve -group=sales -passcodes=sales → otpauth://totp/sales:eve`)
}

func TestTeamsHaveTheirOwnMethodsWithoutTheSharedOne(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	runScript(t, s, "identity", `add-team red -issuer=X → write the MFA method all-teams
add-team blue -issuer=X → -passcodes=blue
add-person amy -group=red -passcodes=red → X:amy?
group add blue amy → cannot log in`)
	runScript(t, s, "mfa", `reset blue amy → still has a secret for the MFA method "red"
enroll blue amy → X:amy%20%28blue%29
method write blue issuer=Y → Success
enforcement write staff -method=red -auth-path=userpass → Success
enforcement delete blue → Success
method delete blue → Success
entities red → amy
method write all-teams issuer=X → Success`)
	runScript(t, s, "identity", "add-team red → -passcodes=red")
}

func TestMFAResetEndsWithItsWarnings(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	runScript(t, s, "mfa", "method write app issuer=X → Success")
	runScript(t, s, "identity", "entity create amy → id")
	server := httptest.NewServer(s.Handler)
	defer server.Close()
	vars := map[string]string{"VAULT_ADDR": server.URL, "VAULT_TOKEN": apitest.RootID}
	var out strings.Builder
	env := &process.Env{Stdout: &out, Stderr: &out, Getenv: func(k string) string { return vars[k] }}
	code := Run(t.Context(), []string{"mfa", "reset", "app", "amy"}, env)
	if _, rest, _ := strings.Cut(out.String(), "Success!"); code != 0 || !strings.Contains(rest, "Nothing was destroyed") {
		t.Errorf("got %d and %q, want success and then the warning", code, &out)
	}
}

func TestTeamsShareOneAuthenticator(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	s.Post(apitest.RootID, "sys/auth/userpass", apitest.Obj{"type": "userpass"}).Want(204)
	runScript(t, s, "mfa", "method write all-teams issuer=X → Success")
	runScript(t, s, "identity", `add-team red -issuer=X → now offers userpass
add-team blue -issuer=Y → all-teams keeps its issuer "X"
add-team red → -passcodes=all-teams
add-person amy -group=blue -passcodes=all-teams → otpauth://totp/X:amy?
!add-person Amy -group=red → grove identity group add "red" "amy"
group add red amy → has 1 member
add-person Amy -group=red -passcodes=all-teams → authenticator app already
!add-person cy -passcodes=none → No MFA method
!add-person cy -passcodes=red → choose all-teams
entity create bob → id
group add red bob → cannot log in`)
	s.Post(apitest.RootID, "auth/userpass/users/amy/password", apitest.Obj{"password": "pw"}).Want(204)
	login := s.Post("", "auth/userpass/login/amy", apitest.Obj{"password": "pw"}).Want(200)
	if got := login.At("auth.mfa_requirement.mfa_constraints").(map[string]any); len(got) != 1 {
		t.Errorf("got the constraints %v, want one for both teams", got)
	}
	amy := s.Get(apitest.RootID, "identity/entity/name/amy").At("data.id")
	for _, verb := range []string{"admin-destroy", "admin-generate"} {
		s.Post(apitest.RootID, totpPath+"/"+verb, apitest.Obj{"method_id": "red", "entity_id": amy}).Want(400)
	}
	runScript(t, s, "mfa", `entities all-teams → amy
method write own issuer=X → Success
reset own amy → still has a secret for the MFA method "all-teams"
!reset red amy → does not exist
reset all-teams amy → Destroyed
reset all-teams amy → Nothing was destroyed
enroll all-teams amy → X:amy?
enroll own amy → X:amy%20%28own%29
!method delete red → MFA method is named "red"
method write all-teams issuer=X enable_self_enrollment=true → enforcements: "blue", "red"`)
	runScript(t, s, "identity", `add-team own → Kept the MFA method own
add-team green → allows self-enrollment`)
	for _, team := range []string{"red", "own", "green"} {
		if got := s.Get(apitest.RootID, enforcementsPath+team).At("data.mfa_method_ids").([]any); len(got) != 1 {
			t.Errorf("%s: got the methods %v, want one", team, got)
		}
	}
}

func TestThePolicyOfATeamOpensNothingForOthersThatListIt(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	s.CreateBob("staff", apitest.Obj{"token_policies": "ops"})
	bob := s.Login("staff", "pw").Want(200).Text("auth.client_token")
	runScript(t, s, "identity", "add-team ops → Success")
	s.Post(apitest.RootID, "ops/data/shared/key", apitest.Obj{"data": apitest.Obj{"a": "b"}}).Want(200)
	s.Get(bob, "ops/data/shared/key").Want(403)
	runScript(t, s, "identity", "group add ops staff:bob → has 1 member")
	s.Get(bob, "ops/data/shared/key").Want(403) // his login has shown no passcode
}

// runScript runs lines of the form "ARGUMENTS → PART OF THE OUTPUT" as root. A line with the mark "!" must fail.
func runScript(t *testing.T, s *apitest.Server, group, script string) {
	t.Helper()
	server := httptest.NewServer(s.Handler)
	defer server.Close()
	vars := map[string]string{"VAULT_ADDR": server.URL, "VAULT_TOKEN": apitest.RootID}
	for line := range strings.Lines(script) {
		command, want, _ := strings.Cut(strings.TrimSpace(line), " → ")
		command, fails := strings.CutPrefix(command, "!")
		r := runCLI(t.Context(), vars, "", strings.Fields(group+" "+command)...)
		if (r.code != 0) != fails || !strings.Contains(r.out+r.errOut, want) {
			t.Errorf("%s: got %+v, want failure %v and %q", command, r, fails, want)
		}
	}
}
