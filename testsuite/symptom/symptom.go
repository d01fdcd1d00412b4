// Package symptom says how faults look in ichor status -o json. Stories on simulated nodes and scenarios on real ones use it alike.
package symptom

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"

	"github.com/ichor-project/ichor/internal/model/health"
)

// AgentChannel is the device for which the service of the extension qemu-guest-agent waits.
const AgentChannel = "/dev/virtio-ports/org.qemu.guest_agent.0"

// Symptom is a condition of a node that is False. Its texts are patterns; the message has the node's name before its own.
type Symptom struct {
	Type            health.Type
	Reason          health.Reason
	message, remedy string
}

var (
	// AgentWaits is that of a node without AgentChannel.
	AgentWaits = Symptom{
		health.ServicesRunning, health.BootIncomplete,
		`Talos has not ended its boot; its service ext-qemu-guest-agent is not up: Waiting for file "` + regexp.QuoteMeta(AgentChannel) + `" to exist`,
		`talosctl -n \S+ services; give an extension its config or device`,
	}
	// VolumeClosed is that of a node whose user volume "data" has a disk, but does not open.
	VolumeClosed = Symptom{health.VolumesReady, health.VolumeFailed, `its volume u-data is not usable: \w.+`, `talosctl -n \S+ get volumestatus u-data`}
)

// Check returns an error unless a condition is this symptom of a node.
func (s Symptom) Check(c health.Condition, node string) error {
	if c.Type != s.Type || c.Status != health.False || c.Reason != s.Reason || c.Node != node || c.Since.IsZero() ||
		!regexp.MustCompile("^"+node+": "+s.message+"$").MatchString(c.Message) || !regexp.MustCompile(s.remedy).MatchString(string(c.Remedy)) {
		return fmt.Errorf("want %+v of %s, not %+v", s, node, c)
	}
	return nil
}

// Only returns an error unless one reason, or none, is all that is wrong or unknown in a status: for the cluster, a group and a node. It
// returns that condition of the last node that has it.
func Only(status string, reason health.Reason) (found health.Condition, err error) {
	type subject struct{ Conditions health.Conditions }
	var s struct {
		subject
		Groups, Nodes []subject
	}
	if err := json.Unmarshal([]byte(status), &s); err != nil {
		return found, err
	}
	for _, level := range []struct {
		name     string
		subjects []subject
	}{{"cluster", []subject{s.subject}}, {"group", s.Groups}, {"node", s.Nodes}} {
		if len(level.subjects) == 0 || slices.ContainsFunc(level.subjects, func(of subject) bool { return len(of.Conditions) == 0 }) {
			return found, fmt.Errorf("the status lacks the conditions of a %s", level.name)
		}
		found = health.Condition{}
		for _, of := range level.subjects {
			for _, c := range of.Conditions {
				switch {
				case c.Status == health.True:
				case c.Reason != reason:
					return c, fmt.Errorf("a %s has %s=%s, %s: %s", level.name, c.Type, c.Status, c.Reason, c.Message)
				default:
					found = c
				}
			}
		}
		if reason != "" && found.Remedy == "" {
			return found, fmt.Errorf("no %s has %s with a remedy", level.name, reason)
		}
	}
	return found, nil
}
