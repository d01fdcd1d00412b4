// Package adapter implements interfaces of package activities with the clients of the store, of Talos and of
// receivers of messages. The worker uses it, and the test suites that run activities against real systems.
// Implementations that only the worker needs are in package worker.
package adapter
