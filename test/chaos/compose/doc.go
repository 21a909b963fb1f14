// Package compose is a chaos target of containers. It uses docker-compose.yml of this repository,
// with its own project name, networks, ports and data, and a server that is built with -tags chaos.
//
// Contract: Cluster implements target.Target. All faults are injected from outside the containers.
// iptables, run with nsenter in the network namespace of a container, drops packets and refuses
// connections. NFQUEUE delays packets, because some kernels lack netem. The state of a node is on a
// small tmpfs of the host, so that its disk can be filled. Therefore the package needs root and a
// Docker daemon on the same machine. A node advertises its name at first, and its name or its IP address
// after each change of that address. retry_join always has the names.
//
// In a layout with zones, NFQUEUE also delays all packets between the distant node and the others.
//
// All containers, files and networks of a run have the project name as a prefix. Stop removes them.
// Each run also removes the remains of runs whose process has ended.
package compose
