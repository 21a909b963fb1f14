// Package databasetest is the test suite that every database.Plugin must pass against a real
// server. Plugin-specific tests are in the plugin's package. A Pair gives such tests a real replica.
package databasetest
