//go:build systems

// Package peersaws checks devcloud's AWS, and a cluster of Ichor there, by AWS' own command line from Debian's
// package.
package peersaws

import (
	_ "embed"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

const (
	// aws is the program of Debian's package awscli. Others of this name in PATH are not used.
	aws = "/usr/bin/aws"
	// python is the interpreter that it names.
	python = "/usr/bin/python3"
	// clientError is the exit code when the service refuses a request.
	clientError = 254
)

// endpoints says which variable of the SDK holds the endpoint of a service of the
// command line: releases before 2.13 read none of them.
var endpoints = map[string]string{
	"ec2": "AWS_ENDPOINT_URL_EC2", "elbv2": "AWS_ENDPOINT_URL_ELASTIC_LOAD_BALANCING_V2", "sts": "AWS_ENDPOINT_URL_STS",
	"iam": "AWS_ENDPOINT_URL_IAM", "s3": "AWS_ENDPOINT_URL_S3", "s3api": "AWS_ENDPOINT_URL_S3",
	"service-quotas": "AWS_ENDPOINT_URL_SERVICE_QUOTAS",
}

// awsCLI runs the command line with the account's keys.
type awsCLI struct {
	*launcher
	cloud map[string]string // the environment of the account
	more  []string          // further environment, which wins
}

// launcher is a process of launcher.py. It runs one command at a time, whose output is in the files stdout and stderr of home.
type launcher struct {
	home  string
	mu    sync.Mutex
	calls *json.Encoder
	codes *json.Decoder
}

//go:embed launcher.py
var launcherSource string

// newAWSCLI finds the program and logs its version.
func newAWSCLI(t *testing.T, cloud map[string]string) awsCLI {
	t.Helper()
	owner, err := exec.CommandContext(t.Context(), "dpkg-query", "--search", aws).Output()
	if err != nil || !strings.HasPrefix(string(owner), "awscli:") {
		t.Fatalf("missing: %s of Debian's package awscli, which .ci/packages installs", aws)
	}
	cli := awsCLI{launcher: startLauncher(t), cloud: cloud}
	t.Logf("the client is %s", strings.TrimSpace(cli.does(t, "--version")))
	return cli
}

func startLauncher(t *testing.T) *launcher {
	t.Helper()
	home := t.TempDir()
	cmd := exec.CommandContext(t.Context(), python, "-c", launcherSource)
	cmd.Dir, cmd.Stderr = home, os.Stderr
	cmd.Env = []string{
		"HOME=" + home, "PATH=" + os.Getenv("PATH"), "LC_ALL=C.UTF-8", "AWS_PAGER=", "AWS_DEFAULT_OUTPUT=json",
		"AWS_EC2_METADATA_DISABLED=true",
	}
	calls, inErr := cmd.StdinPipe()
	codes, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test has killed it
	return &launcher{home: home, calls: json.NewEncoder(calls), codes: json.NewDecoder(codes)}
}

// with returns a client with a changed environment.
func (cli awsCLI) with(env ...string) awsCLI {
	cli.more = slices.Concat(cli.more, env)
	return cli
}

// run returns the output and the exit code of a command.
func (cli awsCLI) run(t *testing.T, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	if url := cli.cloud[endpoints[args[0]]]; url != "" {
		args = append(args, "--endpoint-url", url)
	} else if args[0] != "--version" {
		t.Fatalf("the simulator has no endpoint for %s", args[0])
	}
	env := []string{}
	for k, v := range cli.cloud {
		env = append(env, k+"="+v)
	}
	cli.mu.Lock()
	defer cli.mu.Unlock()
	sent := cli.calls.Encode(map[string][]string{"args": append([]string{aws}, args...), "env": append(env, cli.more...)})
	ended := cli.codes.Decode(&code)
	out, outErr := os.ReadFile(filepath.Join(cli.home, "stdout"))
	complaint, complaintErr := os.ReadFile(filepath.Join(cli.home, "stderr"))
	if err := errors.Join(sent, ended, outErr, complaintErr); err != nil {
		t.Fatalf("aws %s: %v", strings.Join(args, " "), err)
	}
	return string(out), strings.TrimSpace(string(complaint)), code
}

// does runs a command that must succeed and returns its output.
func (cli awsCLI) does(t *testing.T, args ...string) string {
	t.Helper()
	out, complaint, code := cli.run(t, args...)
	if code != 0 {
		t.Fatalf("aws %s: exit code %d\n%s", strings.Join(args, " "), code, complaint)
	}
	return out
}

// asks runs a command that must succeed and decodes its answer.
func asks[T any](t *testing.T, cli awsCLI, args ...string) T {
	t.Helper()
	var v T
	out := cli.does(t, args...)
	if err := json.Unmarshal([]byte(out), &v); err != nil {
		t.Fatalf("aws %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return v
}

// text returns the result of a query for one word.
func (cli awsCLI) text(t *testing.T, args ...string) string {
	t.Helper()
	return strings.TrimSpace(cli.does(t, append(args, "--output", "text")...))
}

var refusal = regexp.MustCompile(`An error occurred \(([^)]+)\) when calling the (\w+) operation`)

// refused runs a command that the service must refuse with a code.
func (cli awsCLI) refused(t *testing.T, want string, args ...string) {
	t.Helper()
	out, complaint, code := cli.run(t, args...)
	found := refusal.FindStringSubmatch(complaint)
	if code != clientError || found == nil || found[1] != want {
		t.Errorf("aws %s: exit code %d, want %s\n%s%s", strings.Join(args, " "), code, want, out, complaint)
		return
	}
	t.Logf("aws %s %s: %s", args[0], args[1], complaint)
}
