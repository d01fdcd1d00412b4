package cloud

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

const paramPorts = "ports"

// OpenPort is a rule of a cloud's firewall that admits one range of clients to the nodes.
type OpenPort struct {
	Protocol    string
	First, Last int
	From        string
}

// PortParams returns the parameter of a firewall's step for the open ports of a spec; none without any.
func PortParams(ports []cluster.Port) []cluster.Tag {
	var rules []string
	for _, p := range ports {
		for _, from := range p.From {
			rules = append(rules, fmt.Sprintln(p.Protocol, p.Port, p.Last(), from))
		}
	}
	if slices.Sort(rules); len(rules) == 0 {
		return nil
	}
	return []cluster.Tag{{Key: paramPorts, Value: strings.Join(slices.Compact(rules), "")}}
}

// OpenPorts returns the rules that PortParams has given a step, each once.
func (s Step) OpenPorts() (out []OpenPort) {
	for line := range strings.Lines(s.Param(paramPorts)) {
		var p OpenPort
		_, _ = fmt.Sscan(line, &p.Protocol, &p.First, &p.Last, &p.From) // PortParams has written it
		out = append(out, p)
	}
	return out
}

// String says who may connect to what.
func (p OpenPort) String() string {
	if p.First == p.Last {
		return fmt.Sprintf("%s to the %s port %d", p.From, p.Protocol, p.First)
	}
	return fmt.Sprintf("%s to the %s ports %d to %d", p.From, p.Protocol, p.First, p.Last)
}
