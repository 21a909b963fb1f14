package mysql

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"sync"
	"sync/atomic"

	driver "github.com/go-sql-driver/mysql"

	"github.com/tokengrove/grove/engine/remote"
)

const (
	headerBytes = 4 // the length of a packet in three bytes, and its number
	// tlsRequestBytes is the size of the packet with which a client asks for TLS. Any other first packet is longer.
	tlsRequestBytes = headerBytes + 32
)

// relay stands between the driver and a team's server, and passes a packet on only when all of it has arrived. The
// driver allocates whatever length a packet announces, up to 16 MiB for each connection.
//
// The driver's own TLS would hide the lengths, so the relay does the TLS with the server. The driver has another with
// the relay, because some of its logins send a password differently without TLS.
type relay struct {
	net.Conn // the driver's end of a pipe
	server   net.Conn

	ctx      context.Context // its cause has ended the relay
	end      context.CancelCauseFunc
	relaying atomic.Bool // the handshakes are over
	copies   sync.WaitGroup
}

// relayTLS has the settings for both sides of a relay. They are nil for a connection without TLS.
type relayTLS struct{ withServer, withDriver *tls.Config }

// useRelay makes the driver connect through a relay.
func useRelay(conf *driver.Config) error {
	secure, err := takeOverTLS(conf)
	dial := conf.DialFunc
	conf.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		server, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return startRelay(server, secure), nil
	}
	return err
}

func takeOverTLS(conf *driver.Config) (relayTLS, error) {
	if conf.TLS == nil {
		return relayTLS{}, nil
	}
	withServer := conf.TLS.Clone()
	if host, _, err := net.SplitHostPort(conf.Addr); err == nil && !withServer.InsecureSkipVerify {
		withServer.ServerName = cmp.Or(withServer.ServerName, host)
	}
	conf.TLS = &tls.Config{InsecureSkipVerify: true} // its peer is the relay
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return relayTLS{}, err
	}
	template := new(x509.Certificate)
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	return relayTLS{withServer, &tls.Config{
		Certificates:           []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}},
		SessionTicketsDisabled: true,
	}}, err
}

func startRelay(server net.Conn, secure relayTLS) *relay {
	near, far := net.Pipe()
	r := &relay{Conn: near, server: server}
	r.ctx, r.end = context.WithCancelCause(context.Background())
	fail := func(err error) {
		r.end(err)
		far.Close() // a pipe closes without an error
	}
	r.copies.Go(func() {
		client, server, err := handshake(far, server, secure)
		if err == nil {
			r.relaying.Store(true)
			r.copies.Go(func() { fail(copyRequests(server, client)) })
		}
		for err == nil {
			err = copyPacket(client, server)
		}
		fail(err)
	})
	return r
}

// handshake passes on the first packet of each side, and returns both sides with TLS if the client asks for it.
func handshake(client, server net.Conn, secure relayTLS) (_, _ net.Conn, err error) {
	if err := copyPacket(client, server); err != nil {
		return nil, nil, err
	}
	first, err := readPacket(client)
	if err != nil {
		return nil, nil, err
	}
	if _, err := server.Write(first); err != nil || len(first) != tlsRequestBytes {
		return client, server, err
	}
	withServer, withDriver := tls.Client(server, secure.withServer), tls.Server(client, secure.withDriver)
	if err := withServer.Handshake(); err != nil {
		return nil, nil, err
	}
	return withDriver, withServer, withDriver.Handshake()
}

func copyRequests(server, client net.Conn) error {
	for {
		request, err := readPacket(client)
		if err != nil {
			return err
		}
		remote.BeginAnswer(server)
		if _, err := server.Write(request); err != nil {
			return err
		}
	}
}

func copyPacket(to io.Writer, from io.Reader) error {
	packet, err := readPacket(from)
	if err == nil {
		_, err = to.Write(packet)
	}
	return err
}

// readPacket takes memory only as the bytes arrive.
func readPacket(from io.Reader) ([]byte, error) {
	var packet bytes.Buffer
	if _, err := io.CopyN(&packet, from, headerBytes); err != nil {
		return nil, err
	}
	h := packet.Bytes()
	_, err := io.CopyN(&packet, from, int64(h[0])|int64(h[1])<<8|int64(h[2])<<16)
	return packet.Bytes(), err
}

func (r *relay) Read(p []byte) (int, error) {
	n, err := r.Conn.Read(p)
	return n, r.causeOf(err)
}

func (r *relay) Write(p []byte) (int, error) {
	isRequest := r.relaying.Load()
	n, err := r.Conn.Write(p)
	if err == nil && isRequest {
		// This returns when the relay reads again, so Close loses no goodbye. A failure shows in the next call.
		_, _ = r.Conn.Write(nil)
	}
	return n, r.causeOf(err)
}

// causeOf replaces an error of the pipe with that of the server.
func (r *relay) causeOf(err error) error {
	if err == nil {
		return nil
	}
	return cmp.Or(context.Cause(r.ctx), err)
}

func (r *relay) Close() error {
	defer r.copies.Wait()
	r.Conn.Close()
	return r.server.Close()
}
