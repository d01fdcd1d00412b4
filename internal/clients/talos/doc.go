// Package talos speaks the Talos machine API. What it returns is in the words of package live. It decides nothing about etcd or
// upgrades, and it waits for nothing: activities do.
//
// Everything that holds a key is a secrets.Value; errors carry a fault.Kind and never repeat the text of a patch or of a config.
//
// The client keeps nothing: Machines dials, asks and closes in each call.
// A connection must not outlive a reboot of the node, because a stream to a node
// that went through kexec hangs without an error.
package talos
