package registry

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/settings"
	"github.com/ichor-project/ichor/internal/model/catalog"
)

// Settings are the values of the settings that the catalog has for the clouds, by their names.
type Settings map[string]*string

// DefineSettings adds the settings of all clouds to those of a command. With onlyLists it adds only those that reading machines needs.
func DefineSettings(to *settings.Set, getenv func(string) string, onlyLists bool) Settings {
	out := Settings{}
	for _, k := range catalog.Clouds() {
		for _, s := range k.Environment.Settings {
			if onlyLists && !s.ForLists {
				continue
			}
			value, usage := s.Default, s.Usage
			if s.Variable != "" {
				value, usage = cmp.Or(getenv(s.Variable), value), usage+"; "+s.Variable+" is read too"
			}
			to.Text(s.Name, &value, usage)
			out[s.Name] = &value
		}
	}
	return out
}

// Problems returns an error for each value that is not allowed.
func (all Settings) Problems() (out []error) {
	for _, k := range catalog.Clouds() {
		values := all.of(k)
		for _, s := range k.Environment.Settings {
			if len(s.Values) > 0 && !slices.Contains(s.Values, values[s.Name]) {
				out = append(out, fmt.Errorf("%s: %q is neither %s", s.Name, values[s.Name], strings.Join(s.Values, " nor ")))
			}
		}
	}
	return out
}

func (all Settings) of(k catalog.Cloud) map[string]string {
	out := map[string]string{}
	for _, s := range k.Environment.Settings {
		out[s.Name] = *cmp.Or(all[s.Name], &s.Default)
	}
	return out
}
