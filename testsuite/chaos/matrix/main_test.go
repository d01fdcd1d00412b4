//go:build systems

package matrix

import (
	"fmt"
	"os"
	"testing"

	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
	"github.com/ichor-project/ichor/testsuite/stack"
)

func TestMain(m *testing.M) {
	home, err := stack.Chosen()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	current = cloudCases[home.Name]
	os.Exit(m.Run())
}

// moments are all of them, or with ICHOR_ONE_MOMENT the one that makes an activity run twice.
func moments() []temporalproxy.Moment {
	if os.Getenv("ICHOR_ONE_MOMENT") != "" {
		return []temporalproxy.Moment{temporalproxy.AfterEffect}
	}
	return temporalproxy.Moments()
}
