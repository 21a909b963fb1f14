// Package awsiam implements the IAM part of Vault's login method for AWS. A client signs a
// GetCallerIdentity request without sending it. Grove sends that request to STS, which verifies the
// signature and names the caller. A role lists the IAM principals that may log in.
//
// The client chooses the request, so Grove trusts neither the request nor the shape of its answer:
//
//   - The request is a POST of that one action, with listed headers (signed_request.go).
//   - It goes only to the endpoint that the mount chooses, and follows no redirect (endpoint.go).
//   - The answer is exactly one identity in XML (caller.go).
//   - A unique ID or a path counts only in the caller's own account (binding.go, iam.go).
//
// An unknown role gets the same answer as a role that does not admit the caller. A login stores
// nothing. Logins by EC2 document, and roles that ask EC2 about an instance, are refused (ec2.go).
//
// Storage:
//
//	config/client       the endpoints and Grove's own key, with its secret sealed
//	config/identity     the source of aliases and metadata
//	config/sts/ACCOUNT  the IAM role that Grove assumes to read the IAM of an account
//	role/NAME           a role; names are lower case
//
// # Decisions
//
// The method is built in, and no plugin. It stores nothing at a login, so a fleet need not depend
// on the one owner node that a plugin's mount has.
package awsiam
