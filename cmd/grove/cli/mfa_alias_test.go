package cli

import (
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestMFACommandsAcceptAnAlias(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	s.CreateBob("staff")
	s.Login("staff", "pw").Want(200)
	s.Post(apitest.RootID, "identity/mfa/method/totp", apitest.Obj{"issuer": "Example", "method_name": "app"}).Want(200)
	runScript(t, s, "mfa", `enroll app staff:bob → otpauth://
!enroll app staff:amy → No entity`)
}
