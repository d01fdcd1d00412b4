//go:build talosctl

package tool

// Talosctl says whether tests also run the real talosctl. It takes minutes to compile, so that needs the tag of make test-talosctl.
const Talosctl = true
