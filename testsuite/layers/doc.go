// Package layers tests the import layers of the architecture: which package may import which, what
// workflows may import transitively, and that the linter's rules for deterministic code work. It also
// finds code that decides by the text of a message, and version gates that are new, gone, or named outside versions.go.
package layers
