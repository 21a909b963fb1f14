// Package lease tests the webhook and database engines on real clusters, with a real PostgreSQL
// server and a webhook receiver that can fail.
package lease
