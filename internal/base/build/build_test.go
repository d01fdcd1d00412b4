package build

import "testing"

func TestVersionOfAnInstalledModule(t *testing.T) {
	for module, want := range map[string]string{
		"v0.8.0":                                     "0.8.0",
		"v0.0.0-20270102030405-0123456789ab":         Source + "-dev.g0123456789ab",
		"v0.7.1-0.20270102030405-0123456789ab":       Source + "-dev.g0123456789ab",
		"v0.8.0-rc.1.0.20270102030405-0123456789ab":  Source + "-dev.g0123456789ab",
		"v0.7.1-0.20270102030405-0123456789ab+dirty": Source + "-dev.g0123456789ab.dirty",
		"v0.8.0+dirty":                               Source + "-dev",
		"(devel)":                                    Source + "-dev",
		"":                                           Source + "-dev",
	} {
		if got := ofModule(module); got != want {
			t.Errorf("the module version %q is shown as %q, want %q", module, got, want)
		}
	}
}

func TestStampedVersion(t *testing.T) {
	defer func() { stamped = "" }()
	for _, stamp := range []string{"1.2.3", "v1.2.3"} {
		if stamped = stamp; Version() != "1.2.3" {
			t.Errorf("the stamp %q is shown as %q", stamp, Version())
		}
	}
}
