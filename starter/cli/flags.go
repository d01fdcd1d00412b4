package cli

import "github.com/spf13/cobra"

// FileOrFolderFlag is FileFlag for a command that also takes a folder.
func FileOrFolderFlag(c *cobra.Command) *string {
	return c.Flags().StringP("file", "f", "", "the cluster spec, or a folder of specs; - for standard input")
}

// FileFlag adds the flag for the spec file of a command.
func FileFlag(c *cobra.Command) *string {
	return c.Flags().StringP("file", "f", "", "the cluster spec; - for standard input")
}

// NewerName is the annotation of a hidden command or flag that names its successor.
const NewerName = "newerName"

// OlderCommand hides a command that keeps working.
func OlderCommand(c *cobra.Command, successor string) *cobra.Command {
	c.Hidden, c.Annotations = true, map[string]string{NewerName: successor}
	return c
}

// OlderFlag adds a hidden name for a flag.
func OlderFlag(c *cobra.Command, name, successor string) {
	f := *c.Flags().Lookup(successor)
	f.Name, f.Shorthand, f.Hidden, f.Annotations = name, "", true, map[string][]string{NewerName: {successor}}
	c.Flags().AddFlag(&f)
}

// LoseUsage is the help of the flag --lose.
const LoseUsage = "a local volume whose data may be lost, such as db/data-0, u-data or longhorn; repeatable"
