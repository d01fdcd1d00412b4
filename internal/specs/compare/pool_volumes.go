package compare

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/types/block"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// dataVolumePath matches the settings of volumes that a reset does not wipe.
var dataVolumePath = regexp.MustCompile(`^((User|Raw|Swap)VolumeConfig|RAIDArrayConfig|LVMLogicalVolumeConfig)\[|^machine\.disks`)

// outlastsReset reports whether a change needs a new volume, which a machine of a pool does not get: it comes back with its partitions, and Talos
// finds them by their labels.
func (g groupChange) outlastsReset(c live.ConfigChange) bool {
	return g.resets && !g.isNew && replaces(c) && dataVolumePath.MatchString(c.Path) && !g.grows(c.Path)
}

// grows reports whether a path raises the maxSize of a volume with grow: true. Talos enlarges its partition at the next boot (volumes.Grow).
func (g groupChange) grows(path string) bool {
	volume, ok := strings.CutSuffix(path, ".maxSize")
	if !ok || g.will[volume+".grow"].text != "true" {
		return false
	}
	var had, gets block.Size
	if had.UnmarshalText([]byte(g.was[path].text)) != nil || gets.UnmarshalText([]byte(g.will[path].text)) != nil {
		return false
	}
	from, _ := had.RelativeValue()
	to, _ := gets.RelativeValue()
	alike := !had.IsZero() && !had.IsNegative() && !gets.IsNegative() && had.IsRelative() == gets.IsRelative()
	return gets.IsZero() || alike && (gets.Value() > had.Value() || to > from)
}

// keptVolumeRefusal says why such a change is refused, and what works.
func keptVolumeRefusal(c live.ConfigChange) string {
	if strings.Contains(c.Path, ".encryption.keys") && c.From != "" && c.To != "" {
		return "but Talos needs one of the present keys to add another; keep one, and remove it in a later change"
	}
	return fmt.Sprintf("but Talos sets a volume up only once, and the machines of a pool keep their volumes through a reset. "+
		"Revert it, add a volume with another name, and move the data. Or give the data up: remove the volume and apply, wipe it on each node (%s), "+
		"and add it again", remedy.WipeVolume())
}
