package e2e

import (
	"net/netip"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// inNamespace is set in the environment of a test that has a network namespace of its own.
const inNamespace = "ICHOR_TEST_IN_NAMESPACE"

// brokenPromise finds the attribute that package promise sets, in the output of a test with -test.v.
var brokenPromise = regexp.MustCompile(`(?m)^=== ATTR +\S+ ` + promise.Attribute + ` (.+)$`)

// InNamespace runs the body of a top-level test in another process, whose network namespace has no link to any other. There the
// addresses of a range are local, and connections to them come from the address in the prefix. The body may start one system.
func InNamespace(t *testing.T, local netip.Prefix, body func()) {
	t.Helper()
	if os.Getenv(inNamespace) != "" {
		if err := proc.RaiseLoopback(local); err != nil {
			t.Fatal(err)
		}
		body()
		return
	}
	stack.TakeSlot(t) // the other namespace has a pool of its own
	cmd, err := proc.Again(inNamespace, "-test.v", "-test.run=^"+t.Name()+"$")
	if err != nil {
		t.Fatal(err)
	}
	cmd.Env = append(cmd.Env, "NO_PROXY=*") // clients exempt only loopback addresses from a proxy of the host
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := proc.Run(cmd); err != nil {
		broken := promise.None
		if found := brokenPromise.FindStringSubmatch(out.String()); found != nil {
			broken = promise.Promise(found[1])
		}
		broken.Fatalf(t, "in a network namespace, which needs root or user namespaces: %v\n%s", err, out.String())
	}
}
