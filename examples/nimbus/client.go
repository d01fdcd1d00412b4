package nimbus

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// object is the JSON of all resources: machines, networks, load balancers and images.
type object struct {
	ID        string            `json:"id,omitempty"`
	Name      string            `json:"name"`
	Zone      string            `json:"zone"`
	State     string            `json:"state,omitempty"`
	Labels    map[string]string `json:"labels"`
	CreatedAt time.Time         `json:"createdAt,omitzero"`
	Network   string            `json:"network,omitempty"`

	Size     string `json:"size,omitempty"` // of machines
	Image    string `json:"image,omitempty"`
	DiskGiB  int    `json:"diskGiB,omitempty"`
	UserData string `json:"userData,omitempty"` // in requests only
	Public   string `json:"publicAddress,omitempty"`
	Private  string `json:"privateAddress,omitempty"`

	CIDR   string `json:"cidr,omitempty"` // of networks
	URL    string `json:"url,omitempty"`  // of images, in requests only
	Reason string `json:"reason,omitempty"`

	Address string   `json:"address,omitempty"` // of load balancers
	Targets []target `json:"targets,omitempty"`
}

type target struct {
	Address string `json:"address"`
	Healthy bool   `json:"healthy"`
}

func machineOf(o object) cloud.Machine {
	return cloud.Machine{
		Ref: cloud.RefOf(o.Labels, o.ID), Name: o.Name, ProviderID: facts.Specifics.ProviderIDPrefix() + o.ID, Role: cluster.Role(o.Labels[cluster.TagRole]),
		Zone: o.Zone, Flavor: o.Size, ImageID: o.Image, State: stateOf(o), Public: o.Public, Private: o.Private, CreatedAt: o.CreatedAt,
	}
}

// stateOf converts the API's states. An unknown one is MachineUnknown.
func stateOf(o object) cloud.MachineState {
	switch o.State {
	case "starting":
		return cloud.MachineCreating
	case "running":
		return cloud.MachineRunning
	case "stopped":
		return cloud.MachineStopped
	case "deleting":
		return cloud.MachineDeleting
	case "failed":
		return cloud.MachineFailed
	}
	return cloud.MachineUnknown
}

// do makes one HTTP request. The Caller observes the rate limit and the deadlines, and classifies
// the error.
func (p *Provider) do(ctx context.Context, r httpcall.Request, method, path string, in, out any) error {
	return p.calls.Call(ctx, r, func(ctx context.Context) error {
		var body []byte
		if in != nil {
			var err error
			if body, err = json.Marshal(in); err != nil {
				return err
			}
		}
		req, err := http.NewRequestWithContext(ctx, method, p.base+path, bytes.NewReader(body))
		if err != nil {
			return err
		}
		req.Header.Set("Authorization", "Bearer "+p.token.RevealString())
		resp, err := p.http.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode >= http.StatusMultipleChoices {
			return errors.New("refused") // classify reads the answer
		}
		if out == nil {
			return nil
		}
		return json.NewDecoder(resp.Body).Decode(out)
	})
}

// list reads all pages, or returns an error. A part of a list would mean that the other resources
// do not exist, and so would a list for an empty filter.
func (p *Provider) list(ctx context.Context, path, filter, value string) ([]object, error) {
	if value == "" || strings.HasSuffix(value, "=") {
		return nil, fault.New(fault.Internal, "list "+path, "the %s to look for is empty", filter)
	}
	var all []object
	for cursor := ""; ; {
		var page struct {
			Items []object `json:"items"`
			Next  string   `json:"next"`
		}
		query := url.Values{filter: {value}, "cursor": {cursor}}
		if err := p.do(ctx, httpcall.Request{Op: "list " + path}, http.MethodGet, path+"?"+query.Encode(), nil, &page); err != nil {
			return nil, err
		}
		all = append(all, page.Items...)
		if cursor = page.Next; cursor == "" {
			return all, nil
		}
	}
}

func (p *Provider) get(ctx context.Context, path, id string) (object, error) {
	var o object
	where, err := at(path, id)
	if err != nil {
		return o, err
	}
	err = p.do(ctx, httpcall.Request{Op: "read " + where}, http.MethodGet, where, nil, &o)
	return o, err
}

// remove requests a deletion. It succeeds if the resource does not exist.
func (p *Provider) remove(ctx context.Context, path, id string) error {
	where, err := at(path, id)
	if err != nil {
		return err
	}
	err = p.do(ctx, httpcall.Request{Op: "delete " + where, Verb: httpcall.Remove}, http.MethodDelete, where, nil, nil)
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

var idForm = regexp.MustCompile(`^[a-z]+-[0-9]+$`)

// at returns the path of one resource. An empty id would list all resources instead of reading one.
func at(path, id string) (string, error) {
	if !idForm.MatchString(id) {
		return "", fault.New(fault.Invalid, "find "+path, "%q is not an id of this cloud", id)
	}
	return path + "/" + id, nil
}

var idInPath = regexp.MustCompile(`/[a-z]+-[0-9]+`)

// route returns the route of a request for metrics.
func route(r *http.Request) string { return idInPath.ReplaceAllString(r.URL.Path, "/:id") }
