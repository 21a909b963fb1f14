package cli

import (
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/totptest"
)

func TestMFAFromSetUpToLogin(t *testing.T) {
	t.Parallel()
	api := apitest.NewServer(t)
	api.RaiseClusterVersion()
	api.CreateBob("userpass")
	entity := api.Login("userpass", "pw").Text("auth.entity_id")
	api.Post(apitest.RootID, "identity/entity/id/"+entity, apitest.Obj{"name": "bob"})
	api.Post(apitest.RootID, "auth/userpass/users/eve", apitest.Obj{"password_hash": enginetest.CheapHash("pw")}).Want(204)
	server := httptest.NewServer(api.Handler)
	defer server.Close()
	vars := map[string]string{"VAULT_ADDR": server.URL, "VAULT_TOKEN": apitest.RootID}
	run := func(args, stdin string, code int, want string) string {
		t.Helper()
		r := runCLI(t.Context(), vars, stdin, strings.Fields(args)...)
		if r.code != code || !strings.Contains(r.out+r.errOut, want) {
			t.Fatalf("grove %s: got %+v, want code %d and %q", args, r, code, want)
		}
		return strings.TrimSpace(r.out)
	}

	run("mfa method write app issuer=Example", "", 0, "Its ID is")
	run("mfa method list", "", 0, "Example")
	app := totptest.Scan(t, run("mfa enroll -field=url app bob", "", 0, "otpauth://"))
	run("mfa enroll app bob", "", 2, "grove mfa reset")
	run("mfa enforcement write staff -method=typo -auth-path=userpass", "", 2, `o MFA method is named "typo"`)
	run("mfa enforcement write staff -method=app -auth-path=userpass -entity=bob", "", 0, "Success!")
	run("mfa enforcement list", "", 0, entity)
	run("mfa entities app", "", 0, "bob")

	const login = "login -no-store -method=userpass password=pw username="
	code := app.Code(api.Clock)
	run(login+"bob", code[:3]+" "+code[3:]+"\r\n", 0, "hvs.")
	run(login+"bob", code+"\n", 2, "already used")
	run(login+"bob", "", 1, "-mfa=app:PASSCODE")
	run(login+"bob -mfa=app:"+app.Code(api.Clock.Add(30*time.Second)), "", 0, "hvs.")
	run(login+"bob -non-interactive", "", 0, "mfa_constraint_staff_totp_id")
	run(login+"eve", "", 2, "you have no secret")
	run("mfa method write app issuer=Example enable_self_enrollment=true", "", 0, "Success!")
	run(login+"eve", "", 1, "URL: otpauth://totp/Example:")

	run("mfa unlock app bob", "", 0, "Unlocked")
	run("mfa reset app bob", "", 0, "Destroyed")
	run("mfa entities app", "", 2, "o entities")
	run("mfa enforcement delete staff", "", 0, "Success!")
	run("mfa method delete app", "", 0, "Success!")
}

func TestDrawModules(t *testing.T) {
	t.Parallel()
	got := drawModules([][]bool{{true, true, false}, {true, false, true}, {false, true, false}})
	if want := "\x1b[30;107m█▀▄\x1b[0m\n\x1b[30;107m ▀ \x1b[0m\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
