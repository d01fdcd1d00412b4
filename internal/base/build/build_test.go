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

func TestNumber(t *testing.T) {
	for _, tc := range []struct{ built, reported, want string }{
		{"by make", "f8892d5", "0.1.0"},
		{"by make in a larger repository", "f8892d566", "0.1.0"},
		{"by make after an older tag", "v0.6.0-412-ge5e22c8a", "0.7.0"},
		{"by make without its tag", "0.7.0-dev.ge5e22c8a04f7", "0.7.0"},
		{"with its tag", "v0.6.0", "0.6.0"},
		{"by go install", "v0.0.0-20261229211246-31e08832c967", "0.6.0"},
		{"by go install after an older tag", "v0.5.1-0.20261229211246-31e08832c967", "0.6.0"},
		{"with changes", "e5e22c8a-dirty", "e5e22c8a-dirty"},
		{"between releases", "e5e22c8b", "e5e22c8b"},
		{"with too few digits to tell", "e5e22c", "e5e22c"},
		{"from this source", Source + "-dev.g0123456789ab", Source + "-dev.g0123456789ab"},
		{"without a version", "", ""},
	} {
		if got := Number(tc.reported); got != tc.want {
			t.Errorf("built %s: %q is shown as %q, want %q", tc.built, tc.reported, got, tc.want)
		}
	}
}
