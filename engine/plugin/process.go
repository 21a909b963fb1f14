package plugin

import (
	"context"
	"crypto/tls"
	"errors"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	goplugin "github.com/hashicorp/go-plugin"
	"github.com/hashicorp/go-plugin/runner"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// maxMessage bounds a message from a plugin, and so the memory that one call can take.
const maxMessage = 64 << 20

// process is one run of a plugin.
type process struct {
	binary Binary
	limits *limits
	// ctx ends when the process does, and its end kills the process. Its cause is an *Error.
	ctx      context.Context
	kill     func(*Error)
	cleanups []func() // for release, which runs them in reverse order

	command *command
	conn    *grpc.ClientConn
	broker  *goplugin.GRPCBroker
	tls     *tls.Config // for the server that answers the plugin's calls

	description Description // of a backend
	multiplexed bool        // a database plugin serves several connections

	storageFailed atomic.Bool // a call of the plugin to its storage has failed
	suspect       atomic.Bool // the last health check had no answer
	timeouts      timeoutStreak
}

func newProcess(b Binary, l *limits) *process {
	ctx, cancel := context.WithCancelCause(context.Background())
	return &process{binary: b, limits: l, ctx: ctx, kill: func(why *Error) { cancel(why) }}
}

// failure returns why the process has ended, or nil.
func (p *process) failure() *Error {
	e, _ := errors.AsType[*Error](context.Cause(p.ctx))
	return e
}

// A file cannot run while it is open for writing. Just after it was written, that also holds while a process that
// the writer has forked meanwhile has not called exec yet.
const (
	busyAttempts = 20
	busyPause    = 50 * time.Millisecond
)

// start verifies and runs the binary, and connects to it. The caller calls release in any case.
func (p *process) start(r *Runner, output *outputLog) error {
	for attempt := 1; ; attempt++ {
		p.command = nil
		err := p.verifyAndRun(r, output)
		busy := p.command != nil && errors.Is(p.command.startErr, syscall.ETXTBSY)
		if !busy || attempt == busyAttempts || !sleep(p.ctx, busyPause) {
			return err
		}
	}
}

func (p *process) verifyAndRun(r *Runner, output *outputLog) error {
	if err := r.check(p.ctx, p.binary); err != nil { // spares the hash while a wrong file stays in place
		return err
	}
	program, err := inDirectory(p.ctx, r, p.binary, func(context.Context) (*program, error) {
		return r.openProgram(p.binary)
	})
	if err != nil {
		return err
	}
	defer program.file.Close()
	dir, err := newSocketDir()
	if err != nil {
		return err
	}
	p.cleanups = append(p.cleanups, dir.remove, output.flush)
	cmd := &exec.Cmd{
		Args: append([]string{program.path}, p.binary.Args...),
		Env:  p.binary.environment(dir.path(), r.cfg.Version), Stderr: output,
	}
	if err := prepareCommand(cmd, program, dir.path()); err != nil {
		return err
	}
	p.command = &command{cmd: cmd, exited: make(chan struct{})}
	return p.connect(dir, output)
}

// connect lets go-plugin start the command and perform the handshake.
func (p *process) connect(dir *socketDir, output *outputLog) error {
	endpoint := goplugin.PluginSet{"": &endpoint{process: p}}
	cfg := &goplugin.ClientConfig{
		HandshakeConfig: goplugin.HandshakeConfig{MagicCookieKey: backendCookieName, MagicCookieValue: backendCookie},
		// Version 5 is the first with automatic TLS. Multiplexing database plugins speak 6.
		VersionedPlugins: map[int]goplugin.PluginSet{5: endpoint, 6: endpoint},
		AllowedProtocols: []goplugin.Protocol{goplugin.ProtocolGRPC},
		AutoMTLS:         true, SkipHostEnv: true, StartTimeout: 2 * p.limits.start, // the supervisor's timer comes first
		UnixSocketConfig: &goplugin.UnixSocketConfig{TempDir: dir.path()},
		Logger:           hclog.NewNullLogger(), SyncStdout: output, SyncStderr: output,
		GRPCDialOptions: []grpc.DialOption{grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage))},
		RunnerFunc: func(_ hclog.Logger, handshake *exec.Cmd, _ string) (runner.Runner, error) {
			p.command.cmd.Env = append(p.command.cmd.Env, handshake.Env...)
			return supervisedCommand{p.command, p}, nil
		},
	}
	client := goplugin.NewClient(cfg)
	p.cleanups = append(p.cleanups, client.Kill) // it waits for a frozen process, but not for a dead one
	protocol, err := client.Client()
	if err != nil {
		return p.handshakeError(err, output.log)
	}
	p.tls = cfg.TLSConfig
	_, err = protocol.Dispense("")
	return err
}

// handshakeError explains a failed start. go-plugin's error quotes the output of the binary, so it goes only
// to the log.
func (p *process) handshakeError(err error, log hclog.Logger) error {
	if p.command.ID() == "" {
		return p.binary.errorf(StartFailed, "%v: check that the file was built for this system and processor",
			withoutPath(err))
	}
	log.Debug("the handshake with the plugin failed", "error", err)
	_ = p.command.Kill(p.ctx)
	<-p.command.exited
	return p.binary.errorf(StartFailed, "no handshake (%v): check that the file is a plugin, and see its output in the "+
		"server's log. If its SDK is older than that of Vault 1.12, rebuild it with a newer SDK", p.command.cmd.ProcessState)
}

// supervisedCommand ties a command to the context of its process.
type supervisedCommand struct {
	*command
	process *process
}

func (c supervisedCommand) Start(ctx context.Context) error {
	if err := c.command.Start(ctx); err != nil {
		return err
	}
	go func() {
		select {
		case <-c.process.ctx.Done():
			_ = c.Kill(ctx)
		case <-c.exited:
			c.process.kill(c.process.binary.errorf(Crashed, "%v; see the server's log", c.cmd.ProcessState))
		}
	}()
	return nil
}

// endpoint receives the connection from go-plugin.
type endpoint struct {
	goplugin.NetRPCUnsupportedPlugin
	process *process
}

func (*endpoint) GRPCServer(*goplugin.GRPCBroker, *grpc.Server) error { return errors.ErrUnsupported }

func (e *endpoint) GRPCClient(_ context.Context, broker *goplugin.GRPCBroker, conn *grpc.ClientConn) (any, error) {
	e.process.broker, e.process.conn = broker, conn
	return e, nil
}

// release waits for the end of a killed process, and frees all that it has used.
func (p *process) release() {
	if p.command != nil && p.command.ID() != "" {
		<-p.command.exited
	}
	for _, cleanup := range slices.Backward(p.cleanups) {
		cleanup()
	}
}

// watch checks the health of the process until it ends, and kills it when it is frozen.
func (p *process) watch() {
	health := grpc_health_v1.NewHealthClient(p.conn)
	for missed := 0; missed < p.limits.missedChecks; {
		if !sleep(p.ctx, p.limits.checkInterval) {
			return
		}
		ctx, cancel := context.WithTimeout(p.ctx, p.limits.checkTimeout)
		_, err := health.Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: goplugin.GRPCServiceName})
		cancel()
		if code := status.Code(err); code == codes.DeadlineExceeded || code == codes.Unavailable {
			missed++
		} else {
			missed = 0
		}
		p.suspect.Store(missed > 0)
	}
	p.kill(p.binary.errorf(Frozen, "it stopped answering, and is being replaced"))
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// classify returns the Error for a call that had no answer. It returns nil if err is the plugin's answer.
func (p *process) classify(ctx context.Context, err error) *Error {
	code := status.Code(err)
	if code == codes.Unavailable {
		sleep(p.ctx, 4*outputGrace) // the connection breaks before the exit status is known
	}
	switch {
	case err == nil:
	case p.failure() != nil:
		return p.failure().dispatched()
	case code == codes.Unavailable:
		return p.binary.errorf(Crashed, "the connection to it broke").dispatched()
	case code == codes.DeadlineExceeded || ctx.Err() != nil:
		if !errors.Is(ctx.Err(), context.Canceled) && p.timeouts.add(time.Now()) >= p.limits.stuck {
			p.kill(p.binary.errorf(Frozen, "it answers no request, and is being replaced"))
		}
		return p.binary.errorf(TimedOut, "").dispatched()
	case code == codes.ResourceExhausted:
		return p.binary.errorf(Protocol, "%s", status.Convert(err).Message()).dispatched()
	}
	p.timeouts.reset()
	return nil
}

// timeoutStreak measures for how long calls have only timed out.
type timeoutStreak struct {
	mu    sync.Mutex
	first time.Time
}

func (s *timeoutStreak) add(now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.first.IsZero() {
		s.first = now
	}
	return now.Sub(s.first)
}

func (s *timeoutStreak) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.first = time.Time{}
}

// withInstance addresses one instance in a multiplexing plugin. Other plugins ignore it.
func withInstance(ctx context.Context, id string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "multiplex_id", id)
}

// cleanupTimeout bounds the call that lets an instance close its connections.
const cleanupTimeout = 2 * time.Second
