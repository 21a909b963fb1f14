// Package sample lets the costliest tests run on a part of their inputs. ".ci/run" asks for that with the variable
// GROVE_TEST_SAMPLE, and ".ci/run all" does not. It imports nothing of Grove, so that any test can use it.
package sample

import "os"

// Size returns the full number of a test's inputs, or the given fraction of it if a sample is asked for.
func Size(full, divisor int) int {
	if os.Getenv("GROVE_TEST_SAMPLE") == "" {
		return full
	}
	return max(1, full/divisor)
}
