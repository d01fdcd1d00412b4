//go:build systems

package autoscaler

import (
	"fmt"
	"os"
	"testing"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// Wire is one generation of the contract, named by the program that speaks it.
type Wire string

const (
	oldWire Wire = "cluster-autoscaler"         // 1.30 to 1.34.1
	newWire Wire = "cluster-autoscaler-newwire" // from 1.35
)

var root, bin string

// chosen is the cloud that the suite runs on: ICHOR_TEST_CLOUD names it.
var chosen stack.Cloud

func TestMain(m *testing.M) {
	var err error
	if chosen, root, bin, err = stack.Suite("ichor-grpcprovider", "tools/"+string(oldWire), "tools/"+string(newWire)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// scenariosAtOnce limits the concurrent scenarios of one system.
const scenariosAtOnce = 6
