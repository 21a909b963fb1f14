// Package packetdelay delays the packets of a network namespace on kernels without netem. It needs root.
package packetdelay
