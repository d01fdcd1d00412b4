package health

import (
	"slices"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// linkFaults returns the links of the config that do not work, and those that the node has had up, as ids for Opened. One patch may serve
// machines with different links or cables, so a link counts only once it has been up, or if a static address needs it.
func (t Talos) linkFaults() (out []live.MachineFault, opened []string) {
	for _, l := range t.Links {
		id := "link " + l.Name
		had := slices.Contains(t.Opened, id)
		if had || l.Fault == "" {
			opened = append(opened, id)
		}
		if l.Fault == "" || !had && !l.Needed {
			continue
		}
		orPatch := ", or correct the patch that names the link; see: " + remedy.KernelLog(t.Address)
		f := live.MachineFault{Kind: l.Fault, Link: l.Name, What: "its link " + l.Name + " is down", Do: "check its cable and its port" + orPatch}
		if l.Fault == live.FaultNoLink {
			f.What, f.Do = "it lacks the link "+l.Name+" of its config", "check its network card and the extension with its driver"+orPatch
		}
		out = append(out, f)
	}
	return out, opened
}
