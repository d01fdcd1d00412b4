package server

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/people/credentials"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/remote"
)

// certify serves both kinds of personal certificates. It needs only the store.
func (s *Server) certify(w http.ResponseWriter, r *http.Request, v *visitor) error {
	request, err := decode[remote.CredentialsRequest](r)
	if err != nil {
		return err
	}
	c, err := v.guard.certify(r.Context(), s.table[r.Pattern], request)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, c)
}

func (g *guard) certify(ctx context.Context, rt route, r remote.CredentialsRequest) (c credentials.Certificate, err error) {
	on, err := g.check(ctx, rt, &subject{Subject: ops.Subject{Cluster: r.Cluster}})
	e := audit.Entry{Actor: g.actor(), Action: rt.records, Cluster: on.Name, UID: on.uid, Labels: on.Labels}
	switch {
	case err != nil:
		return c, g.refuse(ctx, e, err)
	case on.uid == "":
		return c, access.NoCluster(on.Name)
	case r.UID != "" && r.UID != on.uid:
		return c, fault.New(fault.Conflict, "", "these credentials are for a deleted cluster, and another has the name %s now; see: %s",
			on.Name, remedy.Status(on.Name))
	}
	if err := g.mayChangeNow(); err != nil {
		return c, err
	}
	signer := credentials.Signer{Store: g.s.c.Store, Now: time.Now}
	p := credentials.Person{User: e.Actor.User, Admin: g.rights.Role(on.Cluster) == access.Admin}
	sign, names := signer.Talos, []string{"os:admin"}
	if rt.needs == access.Kubeconfig {
		sign, names = signer.Kubernetes, g.rights.KubernetesGroups(on.Cluster)
		for _, name := range names {
			if own, is := strings.CutPrefix(name, access.GroupPrefix); is {
				p.Groups = append(p.Groups, own)
			}
		}
	}
	e.Detail = fmt.Sprintf("until %s, as %s", time.Now().Add(credentials.Lifetime).UTC().Format(time.RFC3339), strings.Join(names, " "))
	if e, err = g.s.trail.Begin(ctx, e); err != nil {
		return c, g.s.storeFault(err)
	}
	c, err = sign(ctx, cluster.Ref{Name: on.Name, UID: on.uid}, p, []byte(r.Request))
	if lost := g.s.trail.Finish(ctx, e, audit.Run{}, err); lost != nil {
		g.s.log.ErrorContext(ctx, "cannot store the outcome of a request", "id", e.ID, "error", lost)
	}
	return c, err
}
