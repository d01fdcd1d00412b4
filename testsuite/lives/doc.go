// Package lives tests whole lives of a cluster. Each is a random sequence of what people and faults do to it, drawn from a seed.
// The commands, the worker, its workflows and its activities are the product's own. They run in one process and in simulated time,
// over the simulators in the packages temporal and world.
//
// After every step the invariants hold. At the end the faults go, the last good file converges, nothing has drifted, and a
// deletion leaves nothing.
//
// This package has the harness and those random lives. Fixed stories are in the packages changes, upgrades, recovery, datastores, fleets and pools.
// All workers of a process share one cache of workflows, so the tests of a package take turns, and only packages run side by side.
//
// To add to the random lives, write
//   - a step: a row in steps (steps_test.go), and a method that calls Ichor or causes a fault;
//   - a setting of the spec: a field of File, and a row in Edits (file.go);
//   - an invariant: a method that Check calls (invariants.go);
//   - a command that sets or lifts a limit: a case in typed (ledger.go), by which disruptions.go judges.
//
// In every fifth life the source has waves and two more clusters: steps_waves_test.go has their steps, and turns.go their invariants.
// Some have two faults at once, after which people follow the first advice (first_advice.go), and some have zones (zones.go).
//
// Without settings a few fixed seeds run. LIVES=200 runs the seeds 1 to 200, and FIRST or RAPID_SEED names another first one.
// CLOUD=machines runs them on a pool (pool_life.go).
// A seed fixes the draws, but not the order of goroutines, so a failure may need several runs to come again.
package lives
