// Package embedding holds the program of docs/embedding.md, and checks that the page shows it
// unchanged.
package embedding
