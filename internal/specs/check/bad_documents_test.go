package check_test

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/specs/check"
)

func TestBadDocuments(t *testing.T) {
	checkBad(t, []badSpec{
		{
			name: "no source", edit: []string{"file: ccm.yaml", "file:"},
			want: input.Problems{problem("spec.manifests[0]", "needs one of file, url, inline or ref")},
		},
		{
			name: "two sources", edit: []string{"file: ccm.yaml", "file: ccm.yaml\n    inline: " + canary},
			want: input.Problems{problem("spec.manifests[0]", "takes one of file, url, inline or ref, not file and inline")},
		},
		{
			name: "ref without digest", edit: []string{"file: ccm.yaml", "ref: clusters/demo/bodies/"},
			want: input.Problems{problem("spec.manifests[0].sha256", "is required with ref")},
		},
		{
			name: "ref of another cluster",
			edit: []string{"file: ccm.yaml", "ref: clusters/other/bodies/" + strings.Repeat("a", 64) + "\n    sha256: " + strings.Repeat("a", 64)},
			want: input.Problems{problem("spec.manifests[0].ref", "must be clusters/demo/bodies/ followed by sha256, as `ichor spec publish` prints it")},
		},
		{
			name: "URL with credentials", edit: []string{"file: ccm.yaml", "url: https://user:" + canary + "@example.com/x"},
			want: input.Problems{problem("spec.manifests[0].url", "must not contain credentials")},
		},
		{
			name: "URL in clear", edit: []string{"file: ccm.yaml", "url: http://example.com/x"},
			want: input.Problems{problem("spec.manifests[0].url", "must use https, or be pinned by sha256")},
		},
		{
			name: "manifest name", edit: []string{"name: ccm", "name: ccm.yaml"},
			want: input.Problems{problem("spec.manifests[0].name",
				"must be a DNS label: lower-case letters a to z, digits and '-', beginning and ending with a letter or digit")},
		},
		{
			name: "no cloud controller", edit: []string{"  manifests:\n  - name: ccm\n    file: ccm.yaml\n", ""},
			want: input.Problems{problem("spec.manifests",
				"must contain a cloud controller manager: without one, nodes on cloudscale keep the taint uninitialized and never become ready; "+
					"to install the built-in one, set spec.cloudControllerManager to builtin")},
		},
		{
			name: "secret value instead of reference", edit: []string{`from: "env:CLOUDSCALE_API_TOKEN"`, "from: " + canary},
			want: input.Problems{problem("spec.secrets[0].from",
				"is not a reference (its value is not repeated here); use env:NAME, file:/path, kube:namespace/name#key or store:key")},
		},
		{
			name: "secret key", edit: []string{"key: access-token", "key: \"a b\""},
			want: input.Problems{problem("spec.secrets[0].key", "must be letters, digits, '-', '_' and '.', for example access-token")},
		},
		{
			name: "failure policy", edit: []string{"  controlPlane:", "  onFailure: retry\n  controlPlane:"},
			want: input.Problems{problem("spec.onFailure", "must be rollback or keep")},
		},
		{
			name: "file through Temporal", opt: check.Options{FromTemporal: true},
			want: input.Problems{problem("spec.manifests[0].file", "the worker cannot read files of your machine; "+publishFirst)},
		},
		{
			name: "inline through Temporal", edit: []string{"file: ccm.yaml", "inline: " + canary}, opt: check.Options{FromTemporal: true},
			want: input.Problems{problem("spec.manifests[0].inline", "documents are not sent through Temporal; "+publishFirst)},
		},
		{
			name: "URL through Temporal", edit: []string{"file: ccm.yaml", "url: https://example.com/" + canary}, opt: check.Options{FromTemporal: true},
			want: input.Problems{problem("spec.manifests[0].url",
				"the worker does not download documents, since they could change between two attempts; "+publishFirst)},
		},
		{
			name: "inline patch through Temporal",
			edit: []string{
				"file: ccm.yaml", "ref: clusters/demo/bodies/" + strings.Repeat("a", 64) + "\n    sha256: " + strings.Repeat("a", 64), "max: 4",
				"max: 4\n    patches: [{inline: " + canary + "}]",
			}, opt: check.Options{FromTemporal: true},
			want: input.Problems{problem("spec.nodeGroups[1].patches[0].inline", "documents are not sent through Temporal; "+publishFirst)},
		},
		{
			name: "user data too large", edit: []string{"max: 4", "max: 4\n    patches: [{file: big}]"},
			opt:  check.Options{Bodies: map[string][]byte{"spec.nodeGroups[1].patches[0]": []byte("a: " + long(40_000))}},
			want: input.Problems{problem("spec.nodeGroups[1].patches", "make a machine config of about 46147 bytes, and cloudscale takes 32768")},
		},
		{
			name: "JSON patch", edit: []string{"max: 4", "max: 4\n    patches: [{file: p}]"},
			opt: check.Options{Bodies: map[string][]byte{"spec.nodeGroups[1].patches[0]": []byte("- op: add\n  value: " + canary + "\n")}},
			want: input.Problems{problem("spec.nodeGroups[1].patches[0]",
				"is a list, as JSON patches are, which cannot change configs of several documents; write a strategic merge patch")},
		},
		{
			name: "cloud-init", edit: []string{"max: 4", "max: 4\n    patches: [{file: p}]"},
			opt:  check.Options{Bodies: map[string][]byte{"spec.nodeGroups[1].patches[0]": []byte("#cloud-config\npassword: " + canary + "\n")}},
			want: input.Problems{problem("spec.nodeGroups[1].patches[0]", "is cloud-init user data; write a strategic merge patch for Talos")},
		},
		{
			name: "manifest is no object",
			opt:  check.Options{Bodies: map[string][]byte{"spec.manifests[0]": []byte("kind: Secret\nmetadata: {name: a}\n---\npassword: " + canary + "\n")}},
			want: input.Problems{
				problem("spec.manifests[0]", "the document at line 1 is not a Kubernetes object: it has no apiVersion"),
				problem("spec.manifests[0]", "the document at line 4 is not a Kubernetes object: it has no apiVersion, kind, metadata.name"),
			},
		},
		{
			name: "manifest is no YAML", opt: check.Options{Bodies: map[string][]byte{"spec.manifests[0]": []byte("a: b\nc: " + canary + ": d\n")}},
			want: input.Problems{problem("spec.manifests[0]", `is not YAML: line 2: has a second colon; put the value in quotes: "…"`)},
		},
		{
			name: "manifest changed", edit: []string{"file: ccm.yaml", "file: ccm.yaml\n    sha256: " + strings.Repeat("a", 64)},
			opt: check.Options{Bodies: map[string][]byte{"spec.manifests[0]": []byte("{apiVersion: v1, kind: List}")}},
			want: input.Problems{problem("spec.manifests[0].sha256",
				"is not the digest of the document, which is b999a4b09d9721cecb5a4633e36a60769879bc9f481711b7fcc9dcad395c11df")},
		},
	})
}
