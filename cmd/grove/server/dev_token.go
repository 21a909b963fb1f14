package server

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// devTokenSuffix names the note beside the token file. It holds the hash of the token that a
// temporary development server has stored, and the address of that server.
const devTokenSuffix = ".grove-dev"

// storeDevToken stores the root token of the server at address, as `grove login` does. It replaces
// only the token of a temporary development server that has ended: any other may be the only copy.
func storeDevToken(ctx context.Context, env *process.Env, root, address string, temporary bool) error {
	file := client.TokenFile(env)
	if file == "" {
		return errors.New("HOME is not set")
	}
	stored, err := textfile.Read(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	stored = strings.TrimSpace(stored)
	note := file + devTokenSuffix
	switch {
	case stored != "" && !devServerEnded(note, stored, address):
		if stored == root {
			return nil
		}
		return fmt.Errorf("%s holds the token of another server, and is unchanged", file)
	case temporary:
		err = os.WriteFile(note, []byte(tokenDigest(root)+" "+address), 0o600)
	default:
		err = os.Remove(note)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return client.StoreToken(ctx, env, root)
}

// devServerEnded reports whether the note names token, and its server no longer listens. The caller
// listens at own.
func devServerEnded(note, token, own string) bool {
	text, _ := os.ReadFile(note)
	digest, address, _ := strings.Cut(string(text), " ")
	if digest != tokenDigest(token) {
		return false
	}
	if address == own {
		return true
	}
	conn, err := net.DialTimeout("tcp", address, time.Second)
	if err == nil {
		conn.Close()
	}
	return err != nil
}

func tokenDigest(token string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(token))) }
