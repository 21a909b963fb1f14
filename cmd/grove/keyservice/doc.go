// Package keyservice connects to the services that the `seal` blocks of a configuration name:
// transit, static, awskms, gcpckms and azurekeyvault. It uses the clients or the formats of
// hashicorp/go-kms-wrapping, as Vault does, so the same options, credentials and permissions work.
//
// Contract: New validates a block and sends nothing. A Service connects at its first use, and again
// after a failed attempt or a change of a file that its block names. It has no work in the background.
// Its calls return when their context ends. No error contains a key or a
// credential.
//
// The three cloud providers need the build tag "cloud", because their SDKs are large. Without it,
// New refuses their blocks.
package keyservice
