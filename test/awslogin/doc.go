// Package awslogin compares the AWS login method with that of another server. Its cases use only the HTTP API,
// and a fake of STS and IAM on loopback that verifies signatures.
//
//	go test ./test/awslogin      runs the cases against the built-in method
//
// With GROVE_AWS_PEER and GROVE_AWS_PEER_TOKEN, each case also runs against the server at that URL, with that
// root token. The server runs on this machine, and serves the type aws with Vault's or OpenBao's code. Start it
// with AWS_EC2_METADATA_DISABLED=true. Each case mounts the type at a path of its own, and removes it again.
//
// Both servers must meet the same expectations, except where a case states a difference.
package awslogin
