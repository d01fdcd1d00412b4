// Package attempt has what an activity needs while it runs: heartbeats, polling, time limits, gauges, and the conversion of its error.
package attempt
