package ldap

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"time"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"

	"github.com/tokengrove/grove/engine/remote"
)

// maxResponseSize limits the total bytes that a server may send during one login.
const maxResponseSize = 4 << 20

// limitedConn is a connection with a read limit. Without it, a man in the middle could send an
// endless response.
type limitedConn struct {
	net.Conn
	left      atomic.Int64
	confined  bool        // the connection belongs to a namespace
	misshapen atomic.Bool // a boundedConn has refused a message
	memory    *remote.AnswerMemory
}

var errResponseTooLarge = errors.New("response size limit exceeded")

// Read implements io.Reader.
func (b *limitedConn) Read(p []byte) (int, error) {
	if b.left.Load() <= 0 {
		return 0, errResponseTooLarge
	}
	n, err := b.Conn.Read(p)
	b.left.Add(-int64(n))
	if ended := b.memory.Grow(n * contentCopies); ended != nil {
		return 0, ended
	}
	return n, err
}

// connect returns a session with a server that has shown that it answers. Its memory counts until ctx ends.
func (s *server) connect(ctx context.Context, d *directory, c *connecting) (*session, error) {
	limited, cancel := c.timeout.Start(ctx)
	defer cancel()
	defer func() { c.timedOut = hasPassed(deadlineOf(limited)) }()
	session, err := s.dial(limited, d, d.outside.NewAnswerMemory(ctx))
	if err != nil {
		return nil, err
	}
	if err := session.greet(c.hasNext); err != nil {
		session.conn.Close() // err is the error to report
		return nil, err
	}
	session.ctx = ctx
	return session, nil
}

func (s *server) dial(ctx context.Context, d *directory, memory *remote.AnswerMemory) (*session, error) {
	plain, err := d.outside.Dialer(remote.DialOptions{})(ctx, "tcp", s.hostPort())
	if err != nil {
		return nil, remote.Failure(serverName, err)
	}
	b := &limitedConn{Conn: plain, confined: !d.outside.AllowsAmbient(), memory: memory}
	b.left.Store(maxResponseSize)
	conn, err := s.upgradeTLS(ctx, b, d)
	if err == nil {
		err = plain.SetDeadline(time.Time{}) // each operation sets its own
	}
	if err != nil {
		plain.Close() // err is the error to report
		if _, refused := errors.AsType[*serverError](err); !refused {
			err = remote.Failure(serverName, err)
		}
		return nil, err
	}
	l := ldap.NewConn(b.checked(conn), conn != net.Conn(b))
	l.Start()
	return &session{directory: d, server: s, ctx: ctx, conn: l, raw: b}, nil
}

// deadlineOf returns the zero time for a context without a deadline.
func deadlineOf(ctx context.Context) time.Time {
	end, _ := ctx.Deadline()
	return end
}

// hasPassed also holds for a deadline that is imminent. A connection may time out slightly before its context does.
func hasPassed(deadline time.Time) bool {
	return !deadline.IsZero() && time.Until(deadline) < 5*time.Millisecond
}

// upgradeTLS wraps the connection in TLS if the URL is ldaps:// or starttls is set.
func (s *server) upgradeTLS(ctx context.Context, c *limitedConn, d *directory) (net.Conn, error) {
	if !s.secure && !d.Server.StartTLS {
		return c, nil
	}
	if end, ok := ctx.Deadline(); ok {
		if err := c.SetDeadline(end); err != nil {
			return nil, err
		}
	}
	if !s.secure {
		if err := startTLS(c.checked(c)); err != nil {
			return nil, err
		}
	}
	conf := d.tls.Clone()
	conf.ServerName = s.host
	t := tls.Client(c, conf)
	return t, t.HandshakeContext(ctx)
}

// startTLSOID identifies the StartTLS extended operation (RFC 4511, 4.14).
const startTLSOID = "1.3.6.1.4.1.1466.20037"

// startTLS asks the server to expect a TLS handshake. The StartTLS of go-ldap is not used: it takes
// no context, reports certificate errors only as strings, and needs its reader to run before the
// handshake.
func startTLS(c net.Conn) error {
	rq := ber.NewSequence("")
	rq.AppendChild(ber.NewInteger(ber.ClassUniversal, ber.TypePrimitive, ber.TagInteger, 1, ""))
	op := ber.Encode(ber.ClassApplication, ber.TypeConstructed, ldap.ApplicationExtendedRequest, nil, "")
	op.AppendChild(ber.NewString(ber.ClassContext, ber.TypePrimitive, 0, startTLSOID, ""))
	rq.AppendChild(op)
	if _, err := c.Write(rq.Bytes()); err != nil {
		return err
	}
	answer, err := ber.ReadPacket(c) // does not read past the packet
	if err != nil {
		return err
	}
	if err := ldap.GetLDAPError(answer); err != nil {
		return &serverError{"does not offer StartTLS", true}
	}
	return nil
}
