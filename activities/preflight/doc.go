// Package preflight has the checks and the dry runs before an upgrade. They change nothing in the cluster.
package preflight
