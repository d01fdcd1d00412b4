// Package realcloud runs the program of make real-cloud on the real OpenStack. testsuite/realcloud tests what is the same on all clouds.
package realcloud
