//go:build systems

package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/canary"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

func TestMain(m *testing.M) { e2e.Main(m, "real-cloud", "tools/aws-cloud-controller-manager") }

// speed is how many times faster than real time the cloud runs. The contract suite mostly waits for it.
const speed = 100

// user has an account in devcloud, in which another cluster has a server.
type user struct {
	*stack.Stack
	t        *testing.T
	cloud    stack.Cloud
	dir      string
	env      []string
	canaries canary.Set
	token    string
	// had are the resources before the first run.
	had []string
}

func newUser(t *testing.T, cloud stack.Cloud) *user {
	t.Helper()
	u := &user{t: t, cloud: cloud, dir: t.TempDir()}
	u.Stack = stack.Test(t, stack.Options{
		Bin: e2e.Bin, CloudOnly: true, Speed: speed, Settings: stack.Scaled(speed), CloudArgs: []string{"--shared-apiservers=true"},
	})
	u.token = u.canaries.Plant("the token")
	u.canaries.Add("the secret key", u.AWS["AWS_SECRET_ACCESS_KEY"])
	u.canaries.Add("the access key", u.AWS["AWS_ACCESS_KEY_ID"])
	// A request for any host but this one fails at the proxy. The user's own Temporal is not to be used.
	nobody := proc.Refusing(t)
	u.env = append(u.Env(), "CLOUDSCALE_API_TOKEN="+u.token, "AWS_EC2_METADATA_DISABLED=true", "HTTPS_PROXY=http://"+nobody, "TEMPORAL_ADDRESS="+nobody)
	u.addStranger()
	u.had = u.resources()
	u.stopIchorAtEnd()
	return u
}

// stopIchorAtEnd starts a process that runs ichor down when its input ends, since the supervisor would outlive a killed test.
func (u *user) stopIchorAtEnd() {
	cmd := exec.Command("/bin/sh", "-c", `read -r line; exec "$0" down`, u.Program("ichor"))
	cmd.Env = []string{"HOME=" + u.dir, local.FolderVariable + "=" + filepath.Join(u.dir, "run/local")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	input, err := cmd.StdinPipe()
	u.must(err)
	u.must(cmd.Start())
	u.t.Cleanup(func() { _, _ = input.Close(), cmd.Wait() })
}

func (u *user) must(err error) {
	u.t.Helper()
	if err != nil {
		u.t.Fatal(err)
	}
}

// addStranger creates a server with the tags that a run uses, except for the uid.
func (u *user) addStranger() {
	tags := map[string]string{cluster.TagCluster: "u1", cluster.TagGroup: "workers", cluster.TagMachine: "m1"}
	if u.cloud.Name != "aws" {
		u.must(u.Cloud(u.t.Context(), http.MethodPost, "v1/servers", map[string]any{
			"name": "stranger", "flavor": "flex-4-1", "image": "debian-12", "zone": "lpg1", "tags": stack.CloudscaleTags(tags),
		}, nil))
		return
	}
	call := func(action, id string, params url.Values) (found string) {
		stack.Eventually(u.t, action, func(ctx context.Context) error {
			answer, err := u.EC2(ctx, action, params)
			found = regexp.MustCompile(`\b` + id + `-[0-9a-f]{8,}`).FindString(string(answer))
			return err
		})
		return found
	}
	vpc := call("CreateVpc", "vpc", url.Values{"CidrBlock": {"10.9.0.0/16"}})
	launch := url.Values{
		"SubnetId": {call("CreateSubnet", "subnet", url.Values{"VpcId": {vpc}, "CidrBlock": {"10.9.0.0/24"}, "AvailabilityZone": {u.cloud.Zones[0]}})},
		"ImageId":  {call("DescribeImages", "ami", url.Values{"Filter.1.Name": {"name"}, "Filter.1.Value.1": {"talos-v1.13.5-eu-central-1-amd64"}})},
		"MinCount": {"1"}, "MaxCount": {"1"}, "InstanceType": {"t3.medium"}, "TagSpecification.1.ResourceType": {"instance"},
	}
	for i, key := range []string{cluster.TagCluster, cluster.TagGroup, cluster.TagMachine} {
		launch.Set(fmt.Sprintf("TagSpecification.1.Tag.%d.Key", i+1), key)
		launch.Set(fmt.Sprintf("TagSpecification.1.Tag.%d.Value", i+1), tags[key])
	}
	call("RunInstances", "i", launch)
}

// resources lists the account as devcloud has it, not as its API shows it.
func (u *user) resources() (ids []string) {
	u.t.Helper()
	account, err := u.Account(u.t.Context())
	u.must(err)
	for _, r := range account.Resources {
		ids = append(ids, r.Kind+" "+r.Name+" "+r.ID)
	}
	slices.Sort(ids)
	return ids
}

// wantClean requires that the account is as before, and that the run's folder with its secrets is gone.
func (u *user) wantClean() {
	u.t.Helper()
	if diff := cmp.Diff(u.had, u.resources()); diff != "" {
		promise.NoSurplus.Fatalf(u.t, "the account (-before +after):\n%s", diff)
	}
	if _, err := os.Stat(filepath.Join(u.dir, "run")); !os.IsNotExist(err) {
		u.t.Fatalf("the folder of the run is still there: %v", err)
	}
}

// started is a running command.
type started struct {
	*proc.Process
	u *user
}

// start runs the command in a process group of its own, with a line of input. It asks no service for this machine's address.
func (u *user) start(answer string, args ...string) started {
	u.t.Helper()
	p, err := proc.Start(proc.Spec{
		Path: "/bin/bash", Env: u.env, Log: filepath.Join(u.t.TempDir(), "output"),
		Args: append([]string{
			"-c", `exec "$@" <<<"$0"`, answer, u.Program("real-cloud"), "-cloud", u.cloud.Name, "-admin-cidrs", "127.0.0.0/8", "-dir", u.dir,
		}, args...),
	})
	u.must(err)
	u.t.Cleanup(func() { _ = p.Kill() })
	return started{p, u}
}

func (s started) output() string {
	body, err := os.ReadFile(s.LogFile())
	s.u.must(err)
	return string(body)
}

// await waits for a condition, and fails if the command ends without it.
func (s started) await(what string, ok func() bool) {
	s.u.t.Helper()
	stack.Until(s.u.t, what, func() bool { return !s.Running() || ok() })
	if !ok() {
		s.u.t.Fatalf("the command has ended before %s:\n%s", what, s.output())
	}
}

func (s started) awaitText(text string) {
	s.u.t.Helper()
	s.await(text, func() bool { return strings.Contains(s.output(), text) })
}

// ctrlC signals the process group, as a terminal does.
func (s started) ctrlC() { s.u.must(syscall.Kill(-s.PID(), syscall.SIGINT)) }

// want waits for the end, and requires its result and patterns in the output.
func (s started) want(success bool, patterns ...string) {
	s.u.t.Helper()
	s.await("its end", func() bool { return !s.Running() })
	if (s.Err() == nil) != success {
		s.u.t.Fatalf("the command has ended with %v:\n%s", s.Err(), s.output())
	}
	wantPatterns(s.u.t, s.output(), patterns)
}

func wantPatterns(t *testing.T, text string, patterns []string) {
	t.Helper()
	for _, p := range patterns {
		if !regexp.MustCompile(p).MatchString(text) {
			t.Fatalf("%q is missing in:\n%s", p, text)
		}
	}
}

// addClusterSecrets makes canaries of the keys and tokens from which machine configs and kubeconfigs are made.
func (u *user) addClusterSecrets() {
	u.t.Helper()
	r, err := openRun(u.dir)
	u.must(err)
	rec, err := r.record(u.t.Context())
	u.must(err)
	st, err := store.Open(u.t.Context(), store.Options{URL: r.storeURL()})
	u.must(err)
	bundle, err := st.GetObject(u.t.Context(), rec.Pinned.Bundle)
	u.must(err)
	u.must(st.Close())
	u.canaries.AddDocument("the PKI bundle", bundle.Reveal())
}

// wantReport requires one report, with the patterns and without a canary, and removes it.
func (u *user) wantReport(patterns ...string) {
	u.t.Helper()
	files, err := filepath.Glob(filepath.Join(u.dir, "*.md"))
	if err != nil || len(files) != 1 {
		u.t.Fatalf("the reports are %v, %v", files, err)
	}
	body, err := os.ReadFile(files[0])
	u.must(err)
	for _, finding := range u.canaries.Scan("the report", body) {
		promise.Secret.Errorf(u.t, "%s", finding)
	}
	wantPatterns(u.t, string(body), patterns)
	u.must(os.Remove(files[0]))
}
