package openstack

import (
	"net/http"
	"slices"
	"strconv"
)

func (n nova) members(group string) []Record {
	return slices.DeleteFunc(slices.Clone(n.tables["servers"]), func(s Record) bool { return !slices.Contains(s.Texts("_groups"), group) })
}

// viewGroups fails if a cell is down, because Nova looks there for members that have been deleted.
func (n nova) viewGroups(q *request, groups ...Record) (views []Record, a answer) {
	return each(groups, func(g Record) Record {
		members := n.members(g.ID())
		if slices.ContainsFunc(members, func(s Record) bool { return n.unreachable(q, s) }) {
			a = cellError
		}
		return g.shown().with(Record{"members": each(members, Record.ID)})
	}), a
}

// groups returns one page. Unlike other lists it has no link to the next, which begins at an offset.
func (n nova) groups(q *request) answer {
	offset, _ := strconv.Atoi(q.query.Get("offset")) // none is 0
	list := n.visible(q, "os-server-groups")
	list = list[min(max(offset, 0), len(list)):]
	views, a := n.viewGroups(q, list[:min(n.pageSize(q), len(list))]...)
	if a.failed() {
		return a
	}
	return ok(Record{"server_groups": views})
}

func (n nova) group(q *request) answer {
	g := n.get("os-server-groups", q.PathValue("id"))
	if g == nil {
		return novaError(http.StatusNotFound, "Instance group "+q.PathValue("id")+" could not be found.")
	}
	if q.Method == http.MethodDelete {
		n.remove("os-server-groups", "id", g.ID())
		return answer{status: http.StatusNoContent}
	}
	views, a := n.viewGroups(q, g)
	if a.failed() {
		return a
	}
	return ok(Record{"server_group": views[0]})
}

func (n nova) createGroup(q *request) answer {
	in, fields := q.body.Sub("server_group"), Record{"name": "", "policy": "", "rules": Record{}}
	switch key := unknownField(in, fields); {
	case key != "":
		return invalid("server_group", string(encode(in)), "Additional properties are not allowed ('"+key+"' was unexpected)")
	case in.Text("name") == "" || len(in.Text("name")) > maxText:
		return invalid("name", in["name"], "is too short or too long")
	case !slices.Contains([]string{"anti-affinity", "affinity", "soft-anti-affinity", "soft-affinity"}, in.Text("policy")):
		return invalid("policy", in["policy"], "is not one of the policies")
	case n.exceeds("server_groups", len(n.tables["os-server-groups"])+1):
		return novaError(http.StatusForbidden, "Quota exceeded, too many server groups.")
	}
	g := n.add("os-server-groups", fields.with(in).with(Record{"project_id": ProjectID, "user_id": UserID, "members": []string{}}))
	return ok(Record{"server_group": g.shown()})
}
