package server

import (
	"net"
	"path/filepath"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func TestDevTokenReplacesOnlyThatOfAnEndedServer(t *testing.T) {
	running, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer running.Close()
	const own, ended = "127.0.0.1:8200", "127.0.0.1:0" // own is never dialed, and nothing can listen on port 0
	for name, c := range map[string]struct {
		earlier string // the address of an earlier development server
		lasting bool   // it had -dev-data
		login   string // a token that was stored afterwards
		want    string
	}{
		"no token":                   {want: "new"},
		"a login":                    {login: "login", want: "login"},
		"a server at this address":   {earlier: own, want: "new"},
		"a server that has ended":    {earlier: ended, want: "new"},
		"a server that runs":         {earlier: running.Addr().String(), want: "earlier"},
		"a server with lasting data": {earlier: own, lasting: true, want: "earlier"},
		"a login after a server":     {earlier: own, login: "login", want: "login"},
	} {
		home := t.TempDir()
		env, file := cmdtest.Env(map[string]string{"HOME": home}), filepath.Join(home, ".vault-token")
		if c.earlier != "" {
			if err := storeDevToken(t.Context(), env, "earlier", c.earlier, !c.lasting); err != nil {
				t.Fatal(err)
			}
		}
		if c.login != "" {
			cmdtest.WriteFile(t, file, c.login)
		}
		err := storeDevToken(t.Context(), env, "new", own, true)
		if got := cmdtest.ReadFile(t, file); got != c.want || (err == nil) != (c.want == "new") {
			t.Errorf("%s: got %q and %v, want %q", name, got, err, c.want)
		}
	}
}
