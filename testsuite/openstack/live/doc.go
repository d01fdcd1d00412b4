// Package live runs the providers' contract suite on the real OpenStack, once for each way in which clouds differ.
package live
