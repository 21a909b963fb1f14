package child

import (
	"bytes"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// action is the kernel's struct sigaction on amd64 and arm64. Its first word is the handler.
type action [4]uint64

var defaultAction, ignoreAction = action{0}, action{1}

// withAction calls f while a signal has another action. Package signal cannot do that: it never
// restores the default action of a stop signal that it has caught.
func withAction(sig syscall.Signal, a action, f func()) {
	const sigsetBytes = 8
	var old action
	_, _, errno := unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(sig),
		uintptr(unsafe.Pointer(&a)), uintptr(unsafe.Pointer(&old)), sigsetBytes, 0, 0)
	if f(); errno == 0 {
		_, _, _ = unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(sig), uintptr(unsafe.Pointer(&old)), 0, sigsetBytes, 0, 0)
	}
}

// raiseUncaught stops this process by a signal, and returns when it continues.
func raiseUncaught(sig syscall.Signal) {
	runtime.LockOSThread() // a signal to the calling thread takes effect before the call returns
	defer runtime.UnlockOSThread()
	withAction(sig, defaultAction, func() { _ = unix.Tgkill(os.Getpid(), unix.Gettid(), sig) })
}

// childInfo is the start of the kernel's siginfo_t for a child, whose fields unix.Siginfo hides.
type childInfo struct {
	signal, errno, code int32
	_                   [0]uintptr // aligns the next field
	pid, uid, status    int32
}

// stopSignal reports each stop of a child once, with the signal that has caused it.
func stopSignal(pid int) (sig syscall.Signal, stopped bool) {
	var info unix.Siginfo
	if unix.Waitid(unix.P_PID, pid, &info, unix.WSTOPPED|unix.WNOHANG, nil) != nil {
		return 0, false
	}
	child := (*childInfo)(unsafe.Pointer(&info))
	return syscall.Signal(child.status), child.pid != 0
}

// hasStoppedMember reports whether a process of a group is stopped. Only its parent learns that otherwise.
func hasStoppedMember(group int) bool {
	files, _ := filepath.Glob("/proc/[0-9]*")
	for _, folder := range files {
		pid, _ := strconv.Atoi(filepath.Base(folder))
		if its, err := syscall.Getpgid(pid); err != nil || its != group {
			continue
		}
		stat, _ := os.ReadFile(folder + "/stat") // PID (NAME) STATE …
		if bytes.HasPrefix(stat[bytes.LastIndexByte(stat, ')')+1:], []byte(" T")) {
			return true
		}
	}
	return false
}
