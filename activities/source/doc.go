// Package source has the activities that sync clusters from Git and from custom resources.
package source
