// Package kine tests internal/clients/postgres and the program ichor-kine against a real PostgreSQL, without a cluster. The program gets its keys
// and variables from a config that internal/clients/talos has rendered. testsuite/e2e/datastore has both with the real kube-apiserver.
package kine
