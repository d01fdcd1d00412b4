// Package watch has the activities that observe node groups: their machines and nodes, etcd, and the nodes that need repair.
package watch
