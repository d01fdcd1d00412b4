//go:build systems

// Package realtalos takes the real Talos through the same life as the node of devcloud
// that stands in for it, with the worker's own activities, and holds both to one table
// of answers (package life).
//
// README.md tells what `make real-talos` needs, and where the life ends.
package realtalos
