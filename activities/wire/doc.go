// Package wire has the inputs and results of activities that are also part of workflows/api, and the limits of their size. It calls no
// system, so commands read these types without linking any activity. Histories contain their JSON, which must stay readable.
package wire
