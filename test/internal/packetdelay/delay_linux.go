package packetdelay

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Queue receives the packets that iptables sends to NFQUEUE 0 of a network namespace, and
// releases each after a delay, in order. The packets stay in the kernel; only metadata is copied.
type Queue struct {
	socket  int
	time    time.Duration
	jitter  time.Duration
	held    chan packet
	closing atomic.Bool
	running sync.WaitGroup
}

// packet is a packet that waits in the kernel.
type packet struct {
	id  uint32
	due time.Time
}

// Constants of linux/netfilter/nfnetlink_queue.h.
const (
	queuePacket, queueVerdict, queueConfig   = 3 << 8, 3<<8 | 1, 3<<8 | 2
	attrPacket, attrVerdict                  = 1, 2
	configCommand, configParams, configLimit = 1, 2, 3
	bindQueue, copyMeta, accept              = 1, 1, 1
	// heldPackets is the maximum number of waiting packets. The kernel drops further ones, like a
	// slow line.
	heldPackets = 8192
)

// Start starts a Queue in the network namespace of a process. Each delay varies by up to jitter.
func Start(pid string, by, jitter time.Duration) (*Queue, error) {
	socket, err := socketIn("/proc/" + pid + "/ns/net")
	if err != nil {
		return nil, err
	}
	d := &Queue{socket: socket, time: by, jitter: jitter, held: make(chan packet, heldPackets)}
	for _, attr := range [][]byte{
		attribute(configCommand, []byte{bindQueue, 0, 0, 0}),
		attribute(configParams, []byte{0, 0, 0, 64, copyMeta}),
		attribute(configLimit, binary.BigEndian.AppendUint32(nil, heldPackets)),
	} {
		if err := d.configure(attr); err != nil {
			return nil, errors.Join(err, unix.Close(socket))
		}
	}
	d.running.Go(d.receive)
	d.running.Go(d.release)
	return d, nil
}

// Close releases all waiting packets and ends the Queue.
func (d *Queue) Close() {
	d.closing.Store(true)
	d.running.Wait()
	unix.Close(d.socket)
}

// socketIn opens a netlink socket in another network namespace. The socket stays in that namespace.
func socketIn(namespace string) (int, error) {
	runtime.LockOSThread()
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return 0, err
	}
	defer own.Close()
	other, err := os.Open(namespace)
	if err != nil {
		return 0, err
	}
	defer other.Close()
	if err := unix.Setns(int(other.Fd()), unix.CLONE_NEWNET); err != nil {
		return 0, fmt.Errorf("entering %s: %w", namespace, err)
	}
	socket, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if back := unix.Setns(int(own.Fd()), unix.CLONE_NEWNET); back != nil {
		// keep the thread locked, so that no other goroutine runs in the wrong namespace
		return 0, errors.Join(err, back)
	}
	runtime.UnlockOSThread()
	if err != nil {
		return 0, fmt.Errorf("a netlink socket: %w", err)
	}
	timeout := unix.NsecToTimeval(int64(100 * time.Millisecond))
	return socket, errors.Join(
		unix.SetsockoptTimeval(socket, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &timeout),
		unix.SetsockoptInt(socket, unix.SOL_NETLINK, unix.NETLINK_NO_ENOBUFS, 1),
		unix.Bind(socket, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}))
}

// attribute encodes a netlink attribute: length, number, value, zeros up to a multiple of four.
func attribute(number uint16, value []byte) []byte {
	b := binary.NativeEndian.AppendUint16(nil, uint16(4+len(value)))
	b = binary.NativeEndian.AppendUint16(b, number)
	b = append(b, value...)
	return append(b, make([]byte, (4-len(b)%4)%4)...)
}

// message encodes a netlink message: length, kind, flags, sequence, port; family, version, queue 0;
// attributes.
func message(kind, flags uint16, attr []byte) []byte {
	b := binary.NativeEndian.AppendUint32(nil, uint32(20+len(attr)))
	b = binary.NativeEndian.AppendUint16(b, kind)
	b = binary.NativeEndian.AppendUint16(b, flags)
	b = append(b, make([]byte, 12)...)
	return append(b, attr...)
}

// configure sends a request and waits for the acknowledgment of the kernel.
func (d *Queue) configure(attr []byte) error {
	kernel := &unix.SockaddrNetlink{Family: unix.AF_NETLINK}
	if err := unix.Sendto(d.socket, message(queueConfig, unix.NLM_F_REQUEST|unix.NLM_F_ACK, attr), 0,
		kernel); err != nil {
		return fmt.Errorf("asking for a packet queue: %w", err)
	}
	buf := make([]byte, 4096)
	n, _, err := unix.Recvfrom(d.socket, buf, 0)
	switch {
	case err != nil:
		return fmt.Errorf("asking for a packet queue: %w", err)
	case n < 20 || binary.NativeEndian.Uint16(buf[4:]) != unix.NLMSG_ERROR:
		return errors.New("asking for a packet queue: unexpected answer of the kernel")
	}
	if code := int32(binary.NativeEndian.Uint32(buf[16:])); code != 0 {
		return fmt.Errorf("asking for a packet queue: %w", unix.Errno(-code))
	}
	return nil
}

// receive receives packets until Close.
func (d *Queue) receive() {
	defer close(d.held)
	buf := make([]byte, 1<<16)
	last := time.Now()
	for !d.closing.Load() {
		n, _, err := unix.Recvfrom(d.socket, buf, 0)
		if err != nil {
			continue // receive timeout
		}
		for _, id := range packets(buf[:n]) {
			due := time.Now().Add(d.time - d.jitter + rand.N(2*d.jitter+1))
			if due.Before(last) {
				due = last
			}
			last = due
			d.held <- packet{id, due}
		}
	}
}

// packets returns the IDs of the packets in netlink messages.
func packets(b []byte) []uint32 {
	var ids []uint32
	for len(b) >= 20 {
		length := int(binary.NativeEndian.Uint32(b))
		if length < 20 || length > len(b) {
			break
		}
		if binary.NativeEndian.Uint16(b[4:]) == queuePacket {
			ids = append(ids, packetIDs(b[20:length])...)
		}
		b = b[min(len(b), (length+3)&^3):]
	}
	return ids
}

func packetIDs(attrs []byte) []uint32 {
	for len(attrs) >= 4 {
		length, number := int(binary.NativeEndian.Uint16(attrs)), binary.NativeEndian.Uint16(attrs[2:])
		if length < 4 || length > len(attrs) {
			break
		}
		if number&0x3fff == attrPacket && length >= 8 {
			return []uint32{binary.BigEndian.Uint32(attrs[4:])}
		}
		attrs = attrs[min(len(attrs), (length+3)&^3):]
	}
	return nil
}

// release releases packets when they are due, or at once after Close.
func (d *Queue) release() {
	kernel := &unix.SockaddrNetlink{Family: unix.AF_NETLINK}
	for p := range d.held {
		for wait := time.Until(p.due); wait > 0 && !d.closing.Load(); wait = time.Until(p.due) {
			t := time.NewTimer(min(wait, 50*time.Millisecond))
			<-t.C
		}
		verdict := binary.BigEndian.AppendUint32(nil, accept)
		verdict = binary.BigEndian.AppendUint32(verdict, p.id)
		// An error means that the container has ended, and its packets with it.
		_ = unix.Sendto(d.socket, message(queueVerdict, unix.NLM_F_REQUEST, attribute(attrVerdict, verdict)), 0, kernel)
	}
}
