package remote

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
)

// Outside supplies all that an engine may reach beyond its storage: the network, and the files and the
// environment of the node. Engines call its methods; only its supplier uses the fields.
//
// A nil *Outside stands for the node's own. Any other grants only what its fields name, so an empty one
// refuses everything. Engines cache connections and fetched keys under the pointer. A supplier
// therefore keeps one value for each set of rights, and does not change it.
type Outside struct {
	// DialFunc opens a connection. d has the settings that the engine asks for, and must not be changed.
	// The address may contain a host name.
	DialFunc func(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error)
	// LookupHostFunc resolves a name for a library that dials each of its addresses separately.
	LookupHostFunc func(ctx context.Context, host string) ([]string, error)
	// ReadFileFunc reads a file of the node. Without it, no file exists.
	ReadFileFunc func(name string) ([]byte, error)
	// InterfacesFunc returns the addresses of the node's interfaces, which a namespace may not call.
	InterfacesFunc func() ([]netip.Addr, error)
	// Ambient lets libraries configure themselves from the node's environment and files. net/http then
	// uses the proxy variables, and DialFunc sees only the address of the proxy.
	Ambient bool

	team         namespace.ID  // set by For
	answers      *answerBudget // set by For
	confinements confinements
	gates        gates
	memberHosts  sync.Map // a resolvedHost for each host of a member
}

// Node returns a new Outside with all rights of the node. A supplier may narrow it before its first use.
func Node() *Outside {
	return &Outside{
		DialFunc: func(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
			return d.DialContext(ctx, network, address)
		},
		LookupHostFunc: net.DefaultResolver.LookupHost, ReadFileFunc: os.ReadFile, InterfacesFunc: interfaceAddresses,
		Ambient: true,
	}
}

func (o *Outside) orNode() *Outside {
	if o == nil {
		return Node()
	}
	return o
}

var errNoNetwork = errors.New("this mount may not use the network")

// DialOptions are the settings of net.Dialer that an engine may choose, with the same zero values.
type DialOptions struct {
	Timeout, KeepAlive time.Duration
	// Control sees each resolved address, and refuses it by returning an error.
	Control func(network, address string, c syscall.RawConn) error
	// CountAnswers is for a driver that cannot use an AnswerMemory. The largest answer of a team's server then counts
	// until the connection is closed, because drivers keep their buffers. A read fails if the team has no memory for
	// it, because a wait would miss its deadline. The user of the connection must call BeginAnswer.
	CountAnswers bool
}

// Dialer returns a function that opens connections, in the form that client libraries accept.
func (o *Outside) Dialer(with DialOptions) func(ctx context.Context, network, address string) (net.Conn, error) {
	dial := o.orNode().DialFunc
	d := &net.Dialer{Timeout: with.Timeout, KeepAlive: with.KeepAlive, Control: with.Control}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if dial == nil {
			return nil, errNoNetwork
		}
		conn, err := dial(ctx, d, network, address)
		if ofTeam, ok := conn.(interface{ countAnswers() }); ok && with.CountAnswers {
			ofTeam.countAnswers()
		}
		return conn, err
	}
}

// LookupHost returns the addresses of a host.
func (o *Outside) LookupHost(ctx context.Context, host string) ([]string, error) {
	if lookup := o.orNode().LookupHostFunc; lookup != nil {
		return lookup(ctx, host)
	}
	return nil, errNoNetwork
}

// ReadFile returns the content of a file of the node.
func (o *Outside) ReadFile(name string) ([]byte, error) {
	if read := o.orNode().ReadFileFunc; read != nil {
		return read(name)
	}
	return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
}

// AllowsAmbient reports whether a library may read the node's environment and files by itself.
func (o *Outside) AllowsAmbient() bool { return o.orNode().Ambient }

// AllowsFiles reports whether ReadFile can find a file.
func (o *Outside) AllowsFiles() bool { return o.orNode().ReadFileFunc != nil }
