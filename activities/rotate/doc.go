// Package rotate has the activities that replace the CAs, keys and tokens of a running cluster.
package rotate
