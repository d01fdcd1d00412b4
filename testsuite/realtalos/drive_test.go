//go:build systems

package realtalos

import (
	"errors"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/realtalos/lifecycle"
)

// errDrive tells of a fault in Talos 1.13.5. Two of its controllers read the config drive:
// one for the network, one for the machine config. Each asks for a volume, and both name
// it alike (ReadFromVolume in its platform/internal/blockutils). If the second asks while
// the first puts the volume away, it gets none and waits for ever: without a config there
// is no machine API.
var errDrive = errors.New("a machine waits for ever for its config drive, which another of its controllers has put away")

const (
	// driveWait is how long the config drive is away before it counts as lost; the next
	// step follows within a second where the processor is not emulated.
	driveWait = 30 * time.Second
	// boots is how often a machine is started at most.
	boots = 4
)

func TestDrivePutAway(t *testing.T) {
	const (
		found  = `[   47.6] [talos] found config disk (config-drive) at /dev/vdb` + "\n"
		closed = `[   47.8] [talos] volume status {"volume": "platform/config-2/config", "phase": "ready -> closed", "location": "/dev/vdb"}` + "\n"
		search = `[   48.2] [talos] downloading config {"controller": "config.AcquireController", "platform": "openstack"}` + "\n"
		loaded = `[   48.9] [talos] machine config loaded successfully {"controller": "config.AcquireController", "sources": ["openstack"]}` + "\n"
	)
	for console, want := range map[string]bool{
		"":                                       false,
		found + closed:                           false, // for the network
		search:                                   false, // none was found so far
		found + search:                           false, // one of the two reads it
		found + closed + search:                  true,
		found + search + closed:                  true,
		found + closed + search + found:          false, // the other reads it
		found + closed + search + found + closed: false, // its config is bad, or there is none
		found + closed + search + found + closed + loaded: false,
	} {
		if got := lifecycle.DrivePutAway([]byte(console)); got != want {
			t.Errorf("%v, not %v, after\n%s", got, want, console)
		}
	}
}
