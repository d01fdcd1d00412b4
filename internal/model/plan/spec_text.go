package plan

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// valueText writes the value of a field of a spec for people. It is empty when there is none.
func valueText(value any) string {
	switch v := value.(type) {
	case *bool:
		return optionalText(v)
	case *int:
		return optionalText(v)
	case []string:
		return strings.Join(v, ", ")
	case map[string]string:
		return mapText(v)
	case []cluster.Taint:
		return TaintsText(v)
	case []cluster.Alternative:
		return alternativesText(v)
	case *cluster.Autoscaling:
		return autoscalingText(v)
	case *cluster.UpgradeStrategy:
		return jsonText(v)
	case *cluster.Backup:
		return jsonText(v)
	case cluster.Source:
		return optionalSourceText(v)
	case []cluster.Source:
		return listText(v, sourceText)
	case []cluster.KubeSecret:
		return listText(v, func(s cluster.KubeSecret) string {
			return fmt.Sprintf("%s/%s#%s from %s", s.Namespace, s.Name, s.Key, s.From)
		})
	case []cluster.ServiceAccount:
		return listText(v, func(s cluster.ServiceAccount) string {
			may := slices.Clone(s.Policies)
			for _, a := range s.Allow {
				may = append(may, strings.Join(a.Actions, " ")+" on "+strings.Join(a.Resources, " "))
			}
			return s.String() + " (" + strings.Join(may, "; ") + ")"
		})
	case []cluster.DataDisk:
		return listText(v, cluster.DataDisk.String)
	case []cluster.Port:
		return listText(v, cluster.Port.String)
	case cluster.OIDC:
		return oidcText(v)
	case []cluster.Receiver:
		return listText(v, cluster.Receiver.String)
	case *cluster.ExistingNetwork:
		return existingText(v)
	case cluster.Endpoint:
		return endpointText(v)
	}
	return fmt.Sprint(value) // a text, number or boolean
}

func existingText(v *cluster.ExistingNetwork) string {
	if v == nil {
		return ""
	}
	subnets := listText(v.Subnets, func(s cluster.ZoneSubnet) string { return s.ID + " in " + s.Zone })
	return fmt.Sprintf("network %s, subnet %s, %s", v.Network, v.Subnet+subnets, v.CIDR)
}

func oidcText(o cluster.OIDC) string {
	if o == (cluster.OIDC{}) {
		return ""
	}
	text := fmt.Sprintf("%s for the client %s, with the claims %s and %s after %q", o.IssuerURL, o.ClientID, o.UsernameClaim, o.GroupsClaim, o.Prefix)
	if o.CA != "" {
		text += ", CA " + cluster.Digest([]byte(o.CA))[:12]
	}
	return text
}

func endpointText(e cluster.Endpoint) string {
	switch {
	case e.VIP != "" && e.Address != e.VIP:
		return strings.TrimSpace(e.Address + " VIP " + e.VIP)
	case e.VIP != "":
		return "VIP " + e.VIP
	case e.Address != "" || e.LoadBalancer == nil:
		return e.Address
	}
	return loadBalancerText(*e.LoadBalancer)
}

func loadBalancerText(l cluster.LoadBalancer) string {
	text := strings.TrimSpace("load balancer " + l.Flavor)
	if l.Private {
		text = "private " + text
	}
	for _, s := range l.Subnets {
		text += fmt.Sprintf(", subnet %s in %s, %s", s.ID, s.Zone, s.CIDR)
	}
	return text
}

func optionalText[T any](v *T) string {
	if v == nil {
		return ""
	}
	return fmt.Sprint(*v)
}

func listText[T any](list []T, text func(T) string) string {
	out := make([]string, len(list))
	for i, v := range list {
		out[i] = text(v)
	}
	return strings.Join(out, ", ")
}

func optionalSourceText(s cluster.Source) string {
	if s == (cluster.Source{}) {
		return ""
	}
	return sourceText(s)
}

// sourceText names a document by its digest. Its text may contain secrets.
func sourceText(s cluster.Source) string {
	if s.SHA256 != "" {
		return fmt.Sprintf("%.12s", s.SHA256)
	}
	return cmp.Or(s.File, s.Ref, "a document")
}

func manifestText(m cluster.Manifest) string {
	if m.IsBuiltin() {
		return fmt.Sprintf("built-in for Kubernetes %s (%s)", m.BuiltinFor, sourceText(m.Source))
	}
	return sourceText(m.Source)
}

func groupText(g cluster.NodeGroup) string {
	return fmt.Sprintf("%d to %d machines %s", g.Min, g.Max, g.Flavor)
}

func mapText(m map[string]string) string {
	var out []string
	for _, k := range slices.Sorted(maps.Keys(m)) {
		out = append(out, k+"="+m[k])
	}
	return strings.Join(out, ", ")
}

// TaintsText lists taints for people.
func TaintsText(taints []cluster.Taint) string {
	return listText(taints, func(t cluster.Taint) string {
		text := t.Key
		if t.Value != "" {
			text += "=" + t.Value
		}
		return text + ":" + t.Effect
	})
}

func alternativesText(list []cluster.Alternative) string {
	return listText(list, func(a cluster.Alternative) string {
		return cmp.Or(a.Flavor, "the same flavor") + " in " + cmp.Or(a.Zone, "the same zone")
	})
}

// jsonText is for structures of which most specs set few fields.
func jsonText[T any](v *T) string {
	if v == nil {
		return ""
	}
	b, err := json.Marshal(v)
	if err != nil { // texts, numbers and lists always encode
		return "not readable"
	}
	return string(b)
}

func autoscalingText(a *cluster.Autoscaling) string {
	if a == nil {
		return ""
	}
	b, err := json.Marshal(a)
	if err != nil { // of a number that JSON does not have, which validation refuses
		return "not readable"
	}
	return strings.NewReplacer("{", "", "}", "", `"`, "", ":", " ", ",", ", ").Replace(string(b))
}
