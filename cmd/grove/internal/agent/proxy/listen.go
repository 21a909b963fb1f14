package proxy

import (
	"crypto/tls"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/textfile"
)

// Listen opens a listener. Each TLS handshake rereads the files, and uses the last good content.
func Listen(c config.Listener) (net.Listener, error) {
	if c.TLS == nil {
		return listenPlain(c)
	}
	first, err := loadTLS(c.TLS)
	if err != nil {
		return nil, err
	}
	l, err := listenPlain(c)
	if err != nil {
		return nil, err
	}
	var current atomic.Pointer[tls.Config]
	current.Store(first)
	return tls.NewListener(l, &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		if next, err := loadTLS(c.TLS); err == nil {
			current.Store(next)
		}
		return current.Load(), nil
	}}), nil
}

func loadTLS(c *config.ListenerTLS) (*tls.Config, error) {
	pair, err := textfile.ReadKeyPair(c.CertFile, c.KeyFile)
	t := &tls.Config{
		Certificates: []tls.Certificate{pair}, MinVersion: c.MinVersion, MaxVersion: c.MaxVersion,
		CipherSuites: c.CipherSuites, SessionTicketsDisabled: true,
	}
	if c.RequiresClientCert {
		t.ClientAuth = tls.RequireAndVerifyClientCert
	}
	if err == nil && c.ClientCAFile != "" {
		t.ClientCAs, err = textfile.ReadCertPool(c.ClientCAFile)
	}
	return t, err
}

func listenPlain(c config.Listener) (net.Listener, error) {
	if c.Network == "tcp" {
		if strings.HasPrefix(c.Address, "0.0.0.0:") { // Go would also listen on IPv6
			c.Network = "tcp4"
		}
		return net.Listen(c.Network, c.Address)
	}
	if err := os.MkdirAll(filepath.Dir(c.Address), 0o755); err != nil {
		return nil, err
	}
	removeStaleSocket(c.Address)
	l, err := net.Listen(c.Network, c.Address)
	if err != nil {
		return nil, err
	}
	if err := setSocketAccess(c); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

// removeStaleSocket removes the socket of an agent that was killed.
func removeStaleSocket(path string) {
	if info, err := os.Lstat(path); err != nil || info.Mode().Type() != fs.ModeSocket {
		return
	}
	if conn, err := net.Dial("unix", path); err == nil {
		conn.Close()
	} else if errors.Is(err, syscall.ECONNREFUSED) {
		os.Remove(path)
	}
}

func setSocketAccess(c config.Listener) error {
	if c.SocketUser != "" || c.SocketGroup != "" {
		uid, gid, err := config.LookupOwner(c.SocketUser, c.SocketGroup)
		if err != nil {
			return err
		}
		if err := os.Chown(c.Address, uid, gid); err != nil {
			return err
		}
	}
	if c.SocketMode == 0 {
		return nil
	}
	return os.Chmod(c.Address, c.SocketMode.Perm())
}
