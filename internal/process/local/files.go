package local

import (
	"regexp"
	"slices"
	"strings"
)

// The worker's settings that limit references, and the folder that is allowed without them. The worker runs as the owner, so a spec could
// otherwise copy each of the owner's files into a cluster.
const (
	secretFilesVariable = "ICHOR_SECRET_FILES" //nolint:gosec // a name
	secretEnvVariable   = "ICHOR_SECRET_ENV"   //nolint:gosec // a name
	defaultFolder       = "/etc/ichor"
)

// fileReference matches, in JSON, a reference to a file or a source's permission for a folder, but no file:// URL. The worker's setting has
// no way to name a path with a comma.
var fileReference = regexp.MustCompile(`"(?:cloud:(?:own:)?)?file:(/[^/",][^",]*)"`)

// LimitFiles allows specs only the files of the worker's setting, and those that were in use when the limit began or the installation took
// over a store, for as long as they are. It returns those that it has added.
func (c *Config) LimitFiles(used Needs, takesOver bool) (added []string) {
	switch {
	case takesOver || !c.LimitsFiles && !c.setsLimit():
		added = slices.DeleteFunc(slices.Clone(used.files), func(name string) bool { return slices.Contains(c.Files, name) })
		c.Files = union(c.Files, added...)
	case !used.Partial:
		c.Files = slices.DeleteFunc(slices.Clone(c.Files), func(name string) bool { return !slices.Contains(used.files, name) })
	}
	c.LimitsFiles = true
	return added
}

func (c *Config) setsLimit() bool { return c.Env[secretFilesVariable]+c.Env[secretEnvVariable] != "" }

// secretFiles is the value of the worker's setting.
func (c *Config) secretFiles() string {
	own := c.Env[secretFilesVariable]
	if c.LimitsFiles && !c.setsLimit() {
		own = defaultFolder
	}
	return strings.TrimPrefix(strings.Join(append([]string{own}, c.Files...), ","), ",")
}
