// Package adapter implements interfaces of package activities with the clients of the store, of Git, of Talos and of
// receivers of messages. The worker and its controller use it, and the test suites that run activities against real systems.
// Implementations that only the worker needs are in package worker.
package adapter
