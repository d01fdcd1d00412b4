package local

import (
	"path/filepath"
	"slices"
	"testing"
)

// The worker runs in another folder than the shell.
func TestFilesOfCloudsAreSavedWithAbsolutePaths(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("OS_CLIENT_CONFIG_FILE", "clouds.yaml")
	t.Setenv("OS_CLOUD", "demo")
	saved := Env{"OS_AUTH_URL": "https://other.example"}.Merge(Shell())
	if saved["OS_CLIENT_CONFIG_FILE"] != filepath.Join(dir, "clouds.yaml") || saved["OS_CLOUD"] != "demo" || saved["OS_AUTH_URL"] != "" {
		t.Errorf("saved file %q, cloud %q, address %q", saved["OS_CLIENT_CONFIG_FILE"], saved["OS_CLOUD"], saved["OS_AUTH_URL"])
	}
}

func TestCredentialsOfControllersAreReferenced(t *testing.T) {
	var own Needs
	own.Add("openstack", []string{"cloud:own:env:ISSUER", "cloud:own:file:/home/a/clouds.yaml", "cloud:own:chain:"})
	if !own.Has("ISSUER") || !own.Has("OS_PASSWORD") || len(own.files) != 1 {
		t.Errorf("references after cloud:own: need %+v", own)
	}
	if got := Referenced(`{"from":"cloud:env:CONTROLLER"}`); !slices.Equal(got, []string{"CONTROLLER"}) {
		t.Errorf("got %v", got)
	}
}
