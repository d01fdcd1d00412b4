package cluster

import "testing"

func TestParseVersion(t *testing.T) {
	for s, want := range map[string]string{
		"v1.13.5":                     "1.13.5",
		"1.36.3":                      "1.36.3",
		"1.37":                        "1.37.0", // the label removed_release of the Kubernetes API
		"v1.14":                       "1.14.0", // a config contract
		"3.6.0":                       "3.6.0",  // the data of etcd
		"v1.14.0-beta.0":              "1.14.0-beta.0",
		"v1.14.0-alpha.1-5-gabcdef":   "1.14.0-alpha.1-5-gabcdef",
		"v1.36.3-slim":                "1.36.3",
		"v1.36.3-fat":                 "1.36.3",
		"v1.37.0-rc.1-slim":           "1.37.0-rc.1",
		"v1.36.3+k3s1":                "1.36.3",
		"v1.36.3-eks-3025e55":         "1.36.3-eks-3025e55",
		"1.36.0-gke.1":                "1.36.0-gke.1",
		"":                            "",
		"v":                           "",
		"+":                           "",
		"1":                           "",
		"latest":                      "",
		"1.2.3.4":                     "",
		"1.x.0":                       "",
		"1.-2.0":                      "",
		"1.2.3-":                      "",
		"1.02.3":                      "",
		"1.2.":                        "",
		"1.1000000000.0":              "",
		"v1..3":                       "",
		"1.99999999999.0":             "",
		"registry.k8s.io/pause:3.10":  "",
		"x/cluster-autoscaler:v1.0.0": "",
	} {
		v, ok := ParseVersion(s)
		if ok != (want != "") || ok && v.String() != want {
			t.Errorf("%q: %s, %t", s, v, ok)
		}
	}
}

func TestParseRelease(t *testing.T) {
	for s, want := range map[string]bool{
		"v1.13.5": true, "v1.14.0-beta.0": true, "v1.13.5+build": true,
		"1.13.5": false, "v1.13": false, "v1.13.5 ": false, "v01.13.5": false, "": false, "latest": false,
	} {
		if _, ok := ParseRelease(s); ok != want {
			t.Errorf("%q: %t", s, ok)
		}
	}
}

func TestMinorOf(t *testing.T) {
	for s, want := range map[string]string{"v1.13.5": "v1.13", "1.13.5": "v1.13", "v1.13": "v1.13", "v1.14.0-beta.0": "v1.14", "x.y.z": "", "": ""} {
		if got := MinorOf(s); got != want {
			t.Errorf("%q: %q, want %q", s, got, want)
		}
	}
}

func TestImageTag(t *testing.T) {
	for image, want := range map[string]string{
		"ghcr.io/siderolabs/kubelet:v1.36.3":                 "v1.36.3",
		"ghcr.io/siderolabs/kubelet:v1.36.3-slim":            "v1.36.3",
		"registry.k8s.io/kube-scheduler:v1.37.0-rc.1":        "v1.37.0-rc.1",
		"host:5000/kube-apiserver:v1.36.3@sha256:00":         "v1.36.3",
		"host:5000/kube-apiserver":                           "",
		"x/cluster-autoscaler@sha256:ab":                     "",
		"factory.talos.dev/openstack-installer/3765:v1.14.1": "v1.14.1",
		"v1.36.3": "",
		"":        "",
	} {
		if got := ImageTag(image); got != want {
			t.Errorf("%q: %q, want %q", image, got, want)
		}
	}
}
