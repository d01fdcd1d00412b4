package credentials

import (
	"cmp"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// settings describe one cloud, whatever the format. Keys are those of clouds.yaml, without the level auth.
type settings struct {
	source string
	// variables says that people know the keys as OS_KEY.
	variables bool
	values    map[string]setting
	// regions has what differs in each region that a clouds.yaml lists.
	regions map[string]map[string]setting
}

// setting is one value. It has its own source, since secure.yaml and variables add to clouds.yaml.
type setting struct {
	text string
	// name, source and line say where it is written; line is 0 for a variable of the environment.
	name, source string
	line         int
	// unknown says why the value cannot be read, and what to write. It is a problem only if the value is needed.
	unknown string
}

func (v setting) isSet() bool { return v.text != "" || v.unknown != "" }

func (v setting) invalid(why string) *fault.Error {
	return invalid(v.source, v.line, "%s %s", v.name, why)
}

// first returns the first of the keys that is set.
func (s settings) first(keys ...string) setting {
	for _, key := range keys {
		if v := s.values[key]; v.isSet() {
			return v
		}
	}
	return setting{}
}

// text returns the value of the first key that is set, without surrounding white space.
func (s settings) text(keys ...string) string { return strings.TrimSpace(s.first(keys...).text) }

// name spells a key as people write it in this source.
func (s settings) name(key string) string {
	if s.variables {
		return "OS_" + strings.ToUpper(key)
	}
	return "auth." + key
}

// missing reports that a key is not set.
func (s settings) missing(kind fault.Kind, key, advice string) error {
	f := invalid(s.source, 0, "%s is missing or empty; %s", s.name(key), advice)
	f.Kind = kind
	return f
}

// known fails for the first key whose value cannot be read.
func (s settings) known(keys ...string) error {
	for _, key := range keys {
		if v := s.values[key]; v.unknown != "" {
			return v.invalid(v.unknown)
		}
	}
	return nil
}

// keyOf returns the key of a variable, or "" if it is not one of OpenStack's.
func keyOf(variable string) string {
	if key, ok := strings.CutPrefix(variable, "OS_"); ok {
		return strings.ToLower(key)
	}
	return ""
}

// credentials checks the settings, and builds the credentials for a region, which may be empty.
func (s settings) credentials(region string) (Credentials, error) {
	if region == "" {
		if err := s.known("region_name"); err != nil {
			return Credentials{}, err
		}
	}
	for name, values := range s.regions {
		if len(s.regions) == 1 {
			region = cmp.Or(region, name)
		}
		if name == region {
			overlay(s.values, values)
		}
	}
	c := Credentials{Source: s.source, ImageFormat: strings.ToLower(s.text("image_format"))}
	address, err := s.identityEndpoint(region)
	if err != nil {
		return Credentials{}, err
	}
	if c.Auth, err = s.login(); err != nil {
		return Credentials{}, err
	}
	c.Auth.IdentityEndpoint, c.Endpoint.Region = address, region
	if c.Endpoint.Availability, err = s.availability(); err != nil {
		return Credentials{}, err
	}
	if c.TLS, c.CA, err = s.tls(); err != nil {
		return Credentials{}, err
	}
	return c, nil
}

// overlay copies the values that are set.
func overlay(to, from map[string]setting) {
	for key, v := range from {
		if v.isSet() {
			to[key] = v
		}
	}
}
