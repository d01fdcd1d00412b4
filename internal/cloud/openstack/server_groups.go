package openstack

import (
	"context"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

var serverGroups = collection[record]{of: nova, what: "server group", path: "os-server-groups", one: "server_group", many: "server_groups"}

// serverGroups spread servers over hosts. Their names are all that they can carry.
func (c *client) serverGroups() kind {
	convert := func(g record) item {
		tags := tagsIn(strings.Fields(g.Name))
		_, shard, _ := strings.Cut(tags[cluster.TagKey], "/")
		return item{ID: g.ID, Name: tags[cluster.TagClusterName] + "-" + strings.ReplaceAll(shard, "/", "-"), Tags: tags, Ready: true}
	}
	k := kindOf(c, kindServerGroup, serverGroups, convert)
	k.Deletion = &cloud.Deletion{} // Nova deletes one that has servers
	k.List = func(ctx context.Context, _ cloud.Owner) ([]item, error) {
		all, err := c.allServerGroups(ctx)
		return items(all, convert), err
	}
	k.Create = func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, sendBy time.Time) (item, error) {
		made, err := serverGroups.create(ctx, c, req.Step.Name, object{"name": sentence(tags), "policy": req.Step.Param(paramPolicy)}, sendBy)
		return convert(made), err
	}
	return k
}

// allServerGroups reads until a page has nothing new: this list has no links, and does not say whether it is complete. Each page
// begins with the last group of the one before, so that none is skipped if one is deleted in between.
func (c *client) allServerGroups(ctx context.Context) (all []record, _ error) {
	for query := (url.Values{}); ; query.Set("offset", strconv.Itoa(len(all)-1)) {
		page, _, err := serverGroups.page(ctx, c, query)
		if err != nil {
			return nil, err
		}
		page = slices.DeleteFunc(page, func(g record) bool { return slices.Contains(all, g) })
		if len(page) == 0 {
			return all, nil
		}
		all = append(all, page...)
	}
}
