// Package basics tests Grove's design on three real nodes: followers forward writes, uses are exact through a
// failover, a revocation ends a whole tree, and a snapshot carries the forest. It also runs README's tour.
//
// README's test command runs this package, so its tests need only Go and bash, and take seconds.
package basics
