package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
)

// userClients is the number of connections, which are spread over all nodes.
const userClients = 32

// userWorkload returns the bytes of a user's request. The clients write prepared bytes, because
// net/http's client would need as much processor time as the server, and hide differences.
type userWorkload func(*user) []byte

func rawRequest(method, path, token, body string) []byte {
	return fmt.Appendf(nil, "%s /v1/%s HTTP/1.1\r\nHost: grove\r\nX-Vault-Token: %s\r\nContent-Length: %d\r\n\r\n%s",
		method, path, token, len(body), body)
}

func lookUpSelf(u *user) []byte {
	return rawRequest(http.MethodGet, "auth/token/lookup-self", u.token, "")
}

func checkFolder(u *user) []byte {
	return rawRequest(http.MethodGet, "sys/grove/authorize?capability=read&path=app/users/"+u.name+"/notes",
		u.token, "")
}

func logInWithSecretID(u *user) []byte {
	return rawRequest(http.MethodPost, "auth/approle/login", "",
		fmt.Sprintf(`{"role_id":%q,"secret_id":%q}`, u.name, u.secretID))
}

// rate sends the requests of all users in turn, and returns the successes per second. Any other
// answer is an error.
func (c *userCluster) rate(ctx context.Context, w userWorkload, duration time.Duration) (float64, error) {
	requests := make([][]byte, len(c.users))
	for i := range c.users {
		requests[i] = w(&c.users[i])
	}
	var sent atomic.Int64
	begin := time.Now()
	err := inParallel(func(client int) error {
		conn, err := net.Dial("tcp", strings.TrimPrefix(c.Nodes[client%len(c.Nodes)].URL, "http://"))
		if err != nil {
			return err
		}
		defer conn.Close()
		err = conn.SetDeadline(begin.Add(duration + time.Minute))
		for in := bufio.NewReader(conn); err == nil && time.Since(begin) < duration; {
			if err = ctx.Err(); err == nil {
				err = roundTrip(conn, in, requests[sent.Add(1)%int64(len(requests))])
			}
		}
		return err
	})
	return float64(sent.Load()) / time.Since(begin).Seconds(), err
}

func roundTrip(out io.Writer, in *bufio.Reader, request []byte) error {
	if _, err := out.Write(request); err != nil {
		return err
	}
	r, err := http.ReadResponse(in, nil)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(r.Body) // the status is the error
		return fmt.Errorf("%s: %s", r.Status, text)
	}
	_, err = io.Copy(io.Discard, r.Body)
	return err
}
