package main

import (
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/test/grovetest"
)

// In a trial, each node has a network namespace. The namespace of the trial itself holds the clients, and routes
// between the nodes. No route leads anywhere else.
//
//	clients and router ── link0 ── 10.0.0.2
//	                   ── link1 ── 10.0.1.2
//	                   ── link2 ── 10.0.2.2
const hostsScript = `
mount -t tmpfs none /run
mkdir /run/audit
ip link set lo up
echo 1 >/proc/sys/net/ipv4/ip_forward
for i in 0 1 2; do
	ip netns add node$i
	ip link add link$i up type veth peer name eth0 netns node$i
	ip address add 10.0.$i.1/24 dev link$i
	ip -n node$i address add 10.0.$i.2/24 dev eth0
	ip -n node$i link set eth0 up
	ip -n node$i link set lo up
	ip -n node$i route add default via 10.0.$i.1
	mkdir /run/audit$i
	mkfifo -m 600 /run/audit$i/log
done`

// The audit file has the same path on all hosts, and is a different named pipe on each.
const (
	auditFolder = "/run/audit"
	auditPath   = auditFolder + "/log"
)

func auditPipeOf(node int) string { return fmt.Sprintf("%s%d/log", auditFolder, node) }

// router is the namespace of the trial itself.
var router grovetest.Host

func makeHosts() (hosts grovetest.Hosts, err error) {
	for i := range 3 {
		hosts = append(hosts, grovetest.Host{IP: fmt.Sprintf("10.0.%d.2", i), Launcher: []string{
			"ip", "netns", "exec", "node" + strconv.Itoa(i),
			"sh", "-c", fmt.Sprintf(`mount --bind %[1]s%[2]d %[1]s && exec "$@"`, auditFolder, i), "sh",
		}})
	}
	_, err = output(exec.Command("sh", "-ec", hostsScript))
	return hosts, err
}

// addRule appends a rule to the firewall of a host.
func addRule(h grovetest.Host, format string, args ...any) error {
	_, err := output(h.Command(strings.Fields("iptables -w -A " + fmt.Sprintf(format, args...))...))
	return err
}

// ruleCheck returns a check that fails unless packets have matched a rule of the host's firewall.
func ruleCheck(h grovetest.Host) func() error {
	return func() error {
		out, err := output(h.Command("iptables-save", "-c"))
		for line := range strings.Lines(string(out)) {
			if strings.Contains(line, "] -A ") && !strings.HasPrefix(line, "[0:") {
				return nil
			}
		}
		return errors.Join(err, errors.New("no packet has matched the firewall's rules"))
	}
}
