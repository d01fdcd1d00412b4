package main

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/ichor-project/ichor/internal/cloud/openstack/credentials"
	"github.com/ichor-project/ichor/internal/secrets"
)

// pinOpenStackFiles names the files of OpenStack's credentials by absolute paths. The programs of a run work in another folder, from which they
// would find another clouds.yaml, and so another project than this process checks.
func pinOpenStackFiles() error {
	for variable, here := range map[string][]string{
		"OS_CLIENT_CONFIG_FILE": {"clouds.yaml", "clouds.yml", "clouds.json"},
		"OS_CLIENT_SECURE_FILE": {"secure.yaml", "secure.yml", "secure.json"},
		"OS_CACERT":             nil,
	} {
		file := os.Getenv(variable)
		for _, name := range here {
			if _, err := os.Stat(name); err == nil && file == "" {
				file = name
			}
		}
		if file == "" || strings.HasPrefix(file, "~/") {
			continue
		}
		file, err := filepath.Abs(file)
		if err == nil {
			err = os.Setenv(variable, file)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// openStackSecrets returns the secrets of the clouds.yaml that the environment selects, as variables.
func openStackSecrets() []string {
	found, _ := credentials.Find(secrets.Value{}, "", "") // without credentials there is nothing to hide
	return []string{"OS_PASSWORD=" + found.Auth.Password, "OS_APPLICATION_CREDENTIAL_SECRET=" + found.Auth.ApplicationCredentialSecret}
}
