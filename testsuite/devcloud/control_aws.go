package devcloud

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/testsuite/devcloud/aws"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/iam"
	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale/project"
)

// AWSInfo is what GET /_devcloud/info says about AWS.
type AWSInfo struct {
	Region    string            `json:"region"`
	Account   string            `json:"account"`
	Latencies account.Latencies `json:"latencies"`
	// Environment are the variables with which an SDK uses this cloud.
	Environment map[string]string `json:"environment"`
}

// State is what GET /_devcloud/state answers. Its count is that of all clouds.
type State struct {
	project.State
	AWS aws.State `json:"aws"`
}

// State returns a dump of all resources.
func (d *Devcloud) State() State {
	s := State{d.cloudscale.State(), d.aws.State()}
	s.Count += s.AWS.Count
	return s
}

// timeline merges the events of all clouds.
func (d *Devcloud) timeline() []project.Action {
	all := d.cloudscale.Timeline()
	for _, e := range d.AWS().Timeline() {
		all = append(all, project.Action{Time: e.Time, Name: e.Name, Subject: e.Subject, Message: strings.TrimSpace(e.Name + " " + e.Subject + " " + e.Label)})
	}
	if d.plane != nil {
		for _, e := range d.plane.Timeline() {
			all = append(all, project.Action{Time: e.Time, Name: e.Name, Subject: e.Subject, Message: e.Name + " " + e.Subject})
		}
	}
	slices.SortStableFunc(all, func(a, b project.Action) int { return a.Time.Compare(b.Time) })
	return all
}

func (d *Devcloud) awsInfo() AWSInfo {
	return AWSInfo{account.Region, account.AccountID, d.AWS().Latencies(), d.AWSEnvironment()}
}

// controlAWS adds the control API of the AWS simulator.
func (d *Devcloud) controlAWS(mux *http.ServeMux) {
	a := d.AWS()
	mux.HandleFunc("GET /_devcloud/aws/settings", func(rw http.ResponseWriter, _ *http.Request) {
		d.reply(rw, http.StatusOK, a.Settings())
	})
	mux.HandleFunc("PUT /_devcloud/aws/settings", func(rw http.ResponseWriter, r *http.Request) {
		var s account.Settings
		dec := json.NewDecoder(r.Body)
		dec.DisallowUnknownFields()
		if err := dec.Decode(&s); err != nil {
			d.reply(rw, http.StatusBadRequest, map[string]string{"detail": err.Error()})
			return
		}
		a.SetSettings(s)
		d.reply(rw, http.StatusOK, s)
	})
	mux.HandleFunc("GET /_devcloud/aws/usage", func(rw http.ResponseWriter, _ *http.Request) {
		d.reply(rw, http.StatusOK, d.aws.Usage())
	})
	d.controlIAM(mux)
	for verb, do := range map[string]func(string) error{
		"vanish": a.Instances.Vanish, "stop": a.Instances.Stop, "start": a.Instances.Start, "terminate": a.Instances.Terminate,
		"announce": a.Instances.Announce, "interrupt": a.Instances.Interrupt,
	} {
		mux.HandleFunc("POST /_devcloud/aws/instances/{id}/"+verb, func(rw http.ResponseWriter, r *http.Request) {
			if err := do(r.PathValue("id")); err != nil {
				d.reply(rw, http.StatusNotFound, map[string]string{"detail": err.Error()})
				return
			}
			rw.WriteHeader(http.StatusNoContent)
		})
	}
	mux.HandleFunc("GET /_devcloud/aws/instances/{id}/console", func(rw http.ResponseWriter, r *http.Request) {
		lines, err := a.Instances.Console(r.PathValue("id"))
		if err != nil {
			d.reply(rw, http.StatusNotFound, map[string]string{"detail": err.Error()})
			return
		}
		d.reply(rw, http.StatusOK, lines)
	})
}

// controlIAM adds what tests do in place of the account's administrator and of programs in a cluster.
func (d *Devcloud) controlIAM(mux *http.ServeMux) {
	serve := func(route string, do func(r *http.Request, body []byte) (any, error)) {
		mux.HandleFunc(route, func(rw http.ResponseWriter, r *http.Request) {
			var out any
			body, err := io.ReadAll(r.Body)
			if err == nil {
				out, err = do(r, body)
			}
			if err != nil {
				d.refuse(rw, err)
				return
			}
			d.reply(rw, http.StatusOK, out)
		})
	}
	serve("PUT /_devcloud/aws/policies/{name...}", func(r *http.Request, body []byte) (any, error) {
		return struct{}{}, d.aws.Roles().SetPolicy(r.PathValue("name"), body)
	})
	serve("POST /_devcloud/aws/roles/{name}/allows", func(r *http.Request, body []byte) (any, error) {
		var n iam.Need
		if err := json.Unmarshal(body, &n); err != nil {
			return nil, err
		}
		return d.aws.Roles().Allows(r.PathValue("name"), n)
	})
	serve("POST /_devcloud/aws/volumes", func(_ *http.Request, body []byte) (any, error) {
		var tags []account.Tag
		if err := json.Unmarshal(body, &tags); err != nil {
			return nil, err
		}
		return d.AWS().Consistent().AddVolume(account.Zones()[0].Name, "", tags).ID, nil
	})
	serve("POST /_devcloud/aws/volumes/{id}/snapshots", func(r *http.Request, body []byte) (any, error) {
		var tags []account.Tag
		if err := json.Unmarshal(body, &tags); err != nil {
			return nil, err
		}
		s, err := d.AWS().Consistent().AddSnapshot(r.PathValue("id"), tags)
		return s.ID, err
	})
}
