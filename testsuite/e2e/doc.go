// Package e2e is the harness of the packages below it. They test the real command line and worker with a real Temporal
// server, and devcloud with real Kubernetes API servers. Every test runs a system of its own on loopback and checks the
// cloud's API, Kubernetes and Temporal, not Ichor's internals.
//
// Tests run in parallel on a busy machine, so Ichor's deadlines are an hour. A test shortens one only while a fault
// lasts that makes it expire, and holds a run by a fault or an approval where it must see a state.
//
// ICHOR_TEST_CLOUD names the cloud, one of those in package stack; the default is cloudscale. That package has the
// differences between clouds. Features of one cloud are always tested on that cloud.
//
// The programs come from bin, or from the folder that ICHOR_BIN names; a missing one fails the suite.
package e2e
