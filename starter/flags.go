package starter

import "github.com/spf13/cobra"

// fileFlag is the spec file of a command.
func fileOrFolderFlag(c *cobra.Command) *string {
	return c.Flags().StringP("file", "f", "", "the cluster spec, or a folder of specs; - for standard input")
}

func fileFlag(c *cobra.Command) *string {
	return c.Flags().StringP("file", "f", "", "the cluster spec; - for standard input")
}

// newerName is the annotation of a hidden command or flag that names its successor.
const newerName = "newerName"

// olderCommand hides a command that keeps working.
func olderCommand(c *cobra.Command, successor string) *cobra.Command {
	c.Hidden, c.Annotations = true, map[string]string{newerName: successor}
	return c
}

// olderFlag adds a hidden name for a flag.
func olderFlag(c *cobra.Command, name, successor string) {
	f := *c.Flags().Lookup(successor)
	f.Name, f.Shorthand, f.Hidden, f.Annotations = name, "", true, map[string][]string{newerName: {successor}}
	c.Flags().AddFlag(&f)
}
