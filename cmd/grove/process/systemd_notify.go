package process

import (
	"fmt"
	"net"
	"time"
)

// notifyTimeout bounds the wait for a socket whose queue is full.
const notifyTimeout = 5 * time.Second

// NotifySystemd sends a state such as "READY=1" to systemd, if systemd started the process.
func NotifySystemd(env *Env, state string) error {
	name := env.Getenv("NOTIFY_SOCKET")
	if name == "" {
		return nil
	}
	if name[0] == '@' {
		name = "\x00" + name[1:] // Linux abstract socket
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		return fmt.Errorf("sending %s to systemd: %w", state, err)
	}
	defer conn.Close()
	conn.SetWriteDeadline(time.Now().Add(notifyTimeout))
	if _, err := conn.Write([]byte(state)); err != nil {
		return fmt.Errorf("sending %s to systemd: %w", state, err)
	}
	return nil
}
