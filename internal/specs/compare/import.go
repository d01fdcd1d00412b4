package compare

import (
	"strings"

	"github.com/ichor-project/ichor/internal/secrets"
)

// MayBeSecret reports whether a plan would hide a text at a path of a machine config, also as the argument of a program.
func MayBeSecret(path, text string) bool {
	name, _, assigns := strings.Cut(text, "=")
	return sensitive(path, value{text: text}) || (assigns || strings.HasPrefix(text, "--")) && secretName.MatchString(name)
}

// Paths returns the paths in which two machine configs differ, sorted. Error: Internal when one cannot be read.
func Paths(a, b secrets.Value) ([]string, error) {
	changes, err := changesBetween(a, b, "")
	var out []string
	for _, c := range changes {
		out = append(out, c.Path)
	}
	return out, err
}
