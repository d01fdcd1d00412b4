package credentials

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// fromChain has the order of the openstack client (openstacksdk, config/loader.py): the cloud that is named, then the variables, then
// the only cloud of clouds.yaml.
func fromChain(profile, region string) (settings, error) {
	env := environment()
	profile = cmp.Or(profile, env.text("cloud"))
	if profile == "" && env.first("auth_url").isSet() {
		return env, nil
	}
	all, file, err := readFirst("clouds", "OS_CLIENT_CONFIG_FILE")
	if err != nil {
		return settings{}, err
	}
	secure, secureFile, err := readFirst("secure", "OS_CLIENT_SECURE_FILE", filepath.Dir(file))
	if err != nil {
		return settings{}, err
	}
	if file = cmp.Or(file, secureFile); file == "" {
		return settings{}, fault.New(fault.Unauthorized, op, "found no clouds.yaml in %s; save the project's file there, or set OS_CLIENT_CONFIG_FILE "+
			"to its path, or set the variables of its openrc file", strings.Join(folders(), ", "))
	}
	all.merge(secure)
	if len(all) == 0 {
		return settings{}, invalid(file, 0, "has no cloud under the key clouds; download the file again from the cloud's dashboard")
	}
	s, err := all.choose(file, profile, cmp.Or(region, env.text("region_name")), "select one with chain:NAME in spec.cloud.credentials")
	if err == nil {
		s.complete(env)
	}
	return s, err
}

// complete applies the variables that people use together with a clouds.yaml, unless they belong to the openrc file of another cloud.
func (s settings) complete(env settings) {
	if other := env.text("auth_url"); other != "" && other != s.text("auth_url") {
		return
	}
	overlay(s.values, map[string]setting{"region_name": env.first("region_name")})
	for _, key := range []string{"password", "application_credential_secret", "cacert"} {
		if !s.first(key).isSet() {
			s.values[key] = env.first(key)
		}
	}
}

func environment() settings {
	s := settings{source: "the environment", variables: true, values: map[string]setting{}}
	for _, pair := range os.Environ() {
		if name, text, _ := strings.Cut(pair, "="); keyOf(name) != "" {
			// An openrc file with Windows line ends leaves a carriage return in each variable.
			s.values[keyOf(name)] = setting{text: strings.TrimSuffix(text, "\r"), name: name, source: s.source}
		}
	}
	return s
}

// folders are searched in this order.
func folders() []string {
	var out []string
	if dir, err := os.Getwd(); err == nil {
		out = append(out, dir)
	}
	if dir := os.Getenv("XDG_CONFIG_HOME"); dir != "" {
		out = append(out, filepath.Join(dir, "openstack"))
	}
	if home, err := os.UserHomeDir(); err == nil {
		out = append(out, filepath.Join(home, ".config", "openstack"))
	}
	return append(out, "/etc/openstack")
}

// readFirst reads the file that a variable names, or else the first with a base name in the given and the standard folders. It returns
// its path, which is empty if there is none. The client ignores a variable that names no file, and may then use another project.
func readFirst(base, variable string, before ...string) (clouds, string, error) {
	named := expandHome(os.Getenv(variable))
	paths := []string{named}
	if named == "" {
		paths = nil
		for _, dir := range append(before, folders()...) {
			for _, suffix := range []string{".yaml", ".yml", ".json"} {
				paths = append(paths, filepath.Join(dir, base+suffix))
			}
		}
	}
	for _, path := range paths {
		data, err := readFile(path)
		switch {
		case err != nil && named != "":
			return nil, "", fault.New(fault.Unauthorized, op, "%s names %s, which cannot be read (%v); correct or unset it", variable, path, err)
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, errHidden):
			continue
		case err != nil:
			return nil, "", fault.New(fault.Unauthorized, op, "%s cannot be read (%v); let the user that runs Ichor read it", path, err)
		}
		text, err := textOf(path, data)
		if err != nil {
			return nil, "", err
		}
		all, err := readClouds(path, text)
		return all, path, err
	}
	return clouds{}, "", nil
}

var errHidden = errors.New("its folder is not accessible")

// readFile reads a regular file of at most 1 MiB, since a pipe or a device would never end. Its errors do not repeat the path.
func readFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fs.ErrNotExist
	case err != nil:
		return nil, errHidden
	case !info.Mode().IsRegular() || info.Size() > 1<<20:
		return nil, errors.New("it is not a regular file of at most 1 MiB")
	}
	data, err := os.ReadFile(path)
	return data, errors.Unwrap(err)
}

func expandHome(path string) string {
	if home, err := os.UserHomeDir(); err == nil && strings.HasPrefix(path, "~/") {
		return filepath.Join(home, path[2:])
	}
	return path
}
