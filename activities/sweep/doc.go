// Package sweep has the activities that keep the schedules of a cluster, and find machines and nodes that no node group owns.
package sweep
