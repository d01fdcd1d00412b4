//go:build systems

package main

import (
	"context"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// The cluster's steps are the same commands on every cloud. AWS has them, since only there does the run choose an import
// and pass keys on. TestEndsEarly creates and deletes clusters on cloudscale.ch.
func TestWholeRun(t *testing.T) {
	t.Parallel()
	for _, cloud := range stack.Clouds {
		t.Run(cloud.Name, func(t *testing.T) {
			t.Parallel()
			u := newUser(t, cloud)
			report := []string{"PASS: Contract/Images", "## check that nothing is left: passed"}
			if cloud.Name == "aws" {
				run := u.start("yes")
				run.awaitText("==> scale up")
				u.addClusterSecrets()
				wantPatterns(t, strings.Join(u.resources(), "\n"), []string{`(?m)^images \w+-v1\.`}) // an imported one
				run.want(true, "zone "+cloud.Zones[0], `(?s)Account: \d{12}\n.*list price of 0\.\d+ USD`)
				report = append(report, "## import the image and create the cluster: passed", "## scale down: passed", "## upgrade: passed",
					"## delete the cluster: passed", `from Talos v1\.\d+\.\d+ and Kubernetes v1\.`)
			} else {
				u.start("yes", "-only", partContract).want(true, "zone "+cloud.Zones[0], `(?s)Account: the project.*gave no prices`)
			}
			u.wantClean()
			u.wantReport(report...)
		})
	}
}

func TestEndsEarly(t *testing.T) {
	t.Parallel()
	u := newUser(t, stack.Default())
	inject := func(fault map[string]any) {
		t.Helper()
		fault["effect"], fault["count"] = "status", -1
		_, err := u.Fault(t.Context(), fault)
		u.must(err)
	}
	// hold starts a run, and returns when it has a machine. The creation of its worker node never ends.
	hold := func() started {
		t.Helper()
		inject(map[string]any{"route": u.cloud.Routes.Machine, "contains": "-general-", "status": http.StatusServiceUnavailable})
		run := u.start("", "-yes", "-only", partCluster)
		run.await("a control plane", func() bool {
			return slices.ContainsFunc(u.resources(), func(r string) bool { return strings.Contains(r, "-cp-") })
		})
		u.addClusterSecrets()
		return run
	}

	t.Log("the contract suite fails, and then the cloud refuses the cluster's machines and repeats the token")
	suiteSubnet := u.cloud.Unauthorized("POST /v1/subnets")
	suiteSubnet["contains"] = `-base"` // the uid in its tags
	inject(suiteSubnet)
	inject(map[string]any{"route": u.cloud.Routes.Machine, "contains": "-cp-", "status": http.StatusBadRequest, "body": `{"detail": "not with ` + u.token + `"}`})
	u.start("", "-yes").want(false, `not with \[redacted\]`)
	u.wantClean()
	u.wantReport("contract suite: failed", "FAIL: Contract", "create the cluster: failed", "not with", "worker's log", "nothing is left: passed")
	u.must(u.ClearFaults(t.Context()))

	t.Log("Ctrl-C while the cluster is created")
	run := hold()
	u.start("yes").want(false, "another make real-cloud")
	run.ctrlC()
	run.want(false)
	u.wantClean()
	u.wantReport("create the cluster: interrupted", "delete the cluster: passed", "nothing is left: passed")

	t.Log("a second Ctrl-C while the contract suite's resources are removed")
	inject(map[string]any{"route": u.cloud.Routes.DeleteMachine, "status": http.StatusServiceUnavailable})
	run = u.start("yes", "-only", partContract)
	run.await("a machine", func() bool {
		return slices.ContainsFunc(u.resources(), func(r string) bool { return strings.Contains(r, "-workers-") })
	})
	run.ctrlC()
	run.awaitText("Removing machine")
	run.ctrlC()
	run.want(false, "run make real-cloud again")
	u.must(u.ClearFaults(t.Context()))

	t.Log("what cannot be deleted is named")
	inject(u.cloud.Unauthorized(u.cloud.Routes.DeleteMachine))
	u.start("yes").want(false, "left in the account: machine realcloud-", "left in the account: network", "may remain")
	u.must(u.ClearFaults(t.Context()))

	t.Log("the next run cleans up first, and is killed")
	run = hold()
	u.wantReport("contract suite: interrupted", "nothing is left: killed", "nothing is left: passed")
	u.must(run.Kill())

	t.Log("another account proves nothing")
	env := u.env
	u.env = append(slices.Clone(env), "CLOUDSCALE_API_TOKEN=another-token")
	u.start("yes").want(false, "not those with which this run began", "may remain")
	u.env = env

	t.Log("the next run cleans up first, and is refused")
	u.start("y").want(false, "has not finished its clean-up", "Type yes", "CONFIRM=yes", "nothing was created")
	u.wantClean()
	u.wantReport("create the cluster: killed", "delete the cluster: passed", "nothing is left: passed")
}

func TestStepHidesCredentials(t *testing.T) {
	t.Setenv("AWS_SECRET_ACCESS_KEY", "canary-6f1d")
	r := &run{dir: t.TempDir()}
	err := r.step(t.Context(), "leak", time.Hour, func(context.Context) error {
		r.output.WriteString("out canary-6f1d")
		return errors.New("error canary-6f1d")
	})
	if s := r.Steps[0]; err == nil || s.Output != "out [AWS_SECRET_ACCESS_KEY]" || s.Error != "error [AWS_SECRET_ACCESS_KEY]" {
		t.Errorf("%+v, %v", s, err)
	}
}

func TestCloudsYAMLIsFoundFromAnotherFolder(t *testing.T) {
	for _, variable := range []string{"OS_CLIENT_CONFIG_FILE", "OS_CLIENT_SECURE_FILE", "OS_CLOUD", "OS_AUTH_URL", "OS_CACERT"} {
		t.Setenv(variable, "")
	}
	t.Chdir(t.TempDir())
	const clouds = `clouds:
  one:
    auth_type: v3applicationcredential
    auth: {auth_url: "https://keystone.invalid/v3", application_credential_id: a1, application_credential_secret: canary-91c4}
`
	if err := errors.Join(os.WriteFile("clouds.yaml", []byte(clouds), 0o600), pinOpenStackFiles()); err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	if got := withoutSecrets("not canary-91c4"); got != "not [OS_APPLICATION_CREDENTIAL_SECRET]" {
		t.Error(got)
	}
}

// TestMakeRefuses runs make without executing a recipe.
func TestMakeRefuses(t *testing.T) {
	t.Parallel()
	const token, keys = "CLOUDSCALE_API_TOKEN=x ", "AWS_PROFILE=x AWS_REGION=x "
	for _, tc := range []struct{ env, args, refusal, command string }{
		{env: token, refusal: "Name the cloud"},
		{env: token, args: "CLOUD=gcp", refusal: "must be cloudscale, aws or openstack"},
		{env: token, args: "CLOUD=openstack", refusal: "export OS_CLIENT_CONFIG_FILE=…"},
		{env: "OS_CLOUD=x", args: "CLOUD=openstack INIT=--region=one", command: `-cloud openstack .*-init '--region=one' `},
		{env: keys, args: "CLOUD=cloudscale", refusal: "export CLOUDSCALE_API_TOKEN=…"},
		{env: token, args: "CLOUD=aws", refusal: "export AWS_ACCESS_KEY_ID=… AWS_SECRET_ACCESS_KEY=… AWS_REGION=…"},
		{env: keys + "CONFIRM=yes", args: "CLOUD=aws", command: `-cloud aws .*-only '' *\n`},
		{env: token, args: "CLOUD=cloudscale CONFIRM=no", command: `-cloud cloudscale .*-only '' *\n`},
		{env: token, args: "CLOUD=cloudscale CONFIRM=yes", command: `-cloud cloudscale .* -yes\n`},
	} {
		cmd := exec.CommandContext(t.Context(), "make", "-C", e2e.Root, "--dry-run", "BIN="+t.TempDir(), "SERVERS=source", "real-cloud")
		cmd.Args = append(cmd.Args, strings.Fields(tc.args)...)
		cmd.Env = append(strings.Fields(tc.env), "PATH="+os.Getenv("PATH"), "HOME="+os.Getenv("HOME"))
		out, err := cmd.CombinedOutput()
		if refused := tc.refusal != ""; refused != (err != nil) || refused == strings.Contains(string(out), "go build") {
			t.Errorf("%s make real-cloud %s: %v\n%s", tc.env, tc.args, err, out)
		}
		wantPatterns(t, string(out), []string{tc.refusal, tc.command})
	}
}
