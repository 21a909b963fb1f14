// Package gateway has the end-to-end tests of the gateways and proxies that ask Grove.
package gateway
