// Package testservices provides the external services that engines use in tests: fakes of
// AWS, Kubernetes, GitHub and LDAP, a certificate authority, and real OpenLDAP and database servers if
// they are installed. The fakes reject client mistakes as the real services do, and each has a hook
// to inject failures.
package testservices
