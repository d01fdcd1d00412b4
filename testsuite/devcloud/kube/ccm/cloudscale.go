package ccm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// cloudTimeout is the real controller's default (DefaultTimeout in its cloud.go).
const cloudTimeout = 20 * time.Second

// maxBody bounds an answer: some thousand servers.
const maxBody = 64 << 20

const providerPrefix = "cloudscale://"

type settings struct{ url, token string }

// settings are the environment variables of the container.
func (c *controller) settings(ctx context.Context, pod *corev1.PodSpec) (settings, error) {
	s := settings{url: c.opts.URL}
	for _, container := range pod.Containers {
		if url, ok, err := c.variable(ctx, container, "CLOUDSCALE_API_URL"); err != nil {
			return s, err
		} else if ok {
			s.url = url
		}
		if token, ok, err := c.variable(ctx, container, "CLOUDSCALE_ACCESS_TOKEN"); err != nil {
			return s, err
		} else if ok {
			s.token = token
		}
	}
	switch {
	case s.token == "":
		return s, errors.New("its manifest sets no CLOUDSCALE_ACCESS_TOKEN")
	case s.url == "":
		return s, errors.New("its manifest sets no CLOUDSCALE_API_URL, and devcloud has no other")
	}
	return s, nil
}

// cloudscale reads servers from cloudscale.ch's API.
type cloudscale struct {
	settings
	client *http.Client
	// servers lists them once.
	servers func() ([]server, error)
}

func (c *controller) cloudscale(ctx context.Context, pod *corev1.PodSpec) (cloud, error) {
	s, err := c.settings(ctx, pod)
	if err != nil {
		return nil, err
	}
	api := &cloudscale{settings: s, client: &http.Client{Timeout: cloudTimeout, Transport: &http.Transport{}}}
	api.servers = sync.OnceValues(func() (all []server, err error) {
		err = api.get(ctx, "v1/servers", &all)
		return all, err
	})
	return api, nil
}

func (c *cloudscale) close() { c.client.CloseIdleConnections() }

// server is what the controller reads of a server.
type server struct {
	UUID   string `json:"uuid"`
	Name   string `json:"name"`
	Status string `json:"status"`
	Flavor struct {
		Slug string `json:"slug"`
	} `json:"flavor"`
	Zone struct {
		Slug string `json:"slug"`
	} `json:"zone"`
	Interfaces []struct {
		Type      string `json:"type"`
		Addresses []struct {
			Address string `json:"address"`
		} `json:"addresses"`
	} `json:"interfaces"`
}

// addresses returns the addresses of a node; public ones are external.
func (s server) addresses() []corev1.NodeAddress {
	var all []corev1.NodeAddress
	for _, iface := range s.Interfaces {
		kind := corev1.NodeInternalIP
		if iface.Type == "public" {
			kind = corev1.NodeExternalIP
		}
		for _, address := range iface.Addresses {
			all = append(all, corev1.NodeAddress{Type: kind, Address: address.Address})
		}
	}
	return all
}

// region is the zone without its number.
func (s server) region() string { return strings.TrimRight(s.Zone.Slug, "0123456789") }

func (s server) instance() instance {
	return instance{providerID: providerPrefix + s.UUID, flavor: s.Flavor.Slug, zone: s.Zone.Slug, region: s.region(), addresses: s.addresses()}
}

func (c *cloudscale) describe(_ context.Context, node *corev1.Node) (instance, error) {
	all, err := c.servers()
	if err != nil {
		return instance{}, err
	}
	s, err := find(all, node)
	return s.instance(), err
}

// find is the server of a node: by its provider ID, else by its exact name,
// which cloudscale.ch does not keep unique.
func find(servers []server, node *corev1.Node) (server, error) {
	if id := node.Spec.ProviderID; id != "" {
		uuid, ok := strings.CutPrefix(id, providerPrefix)
		if !ok {
			return server{}, fmt.Errorf("%q is not a valid cloudscale provider id", id)
		}
		at := slices.IndexFunc(servers, func(s server) bool { return s.UUID == uuid })
		if at < 0 {
			return server{}, fmt.Errorf("%s: %w", id, errNoServer)
		}
		return servers[at], nil
	}
	var found []server
	for _, s := range servers {
		if s.Name == node.Name {
			found = append(found, s)
		}
	}
	switch len(found) {
	case 0:
		return server{}, fmt.Errorf("name %q: %w", node.Name, errNoServer)
	case 1:
		return found[0], nil
	}
	return server{}, fmt.Errorf("found more than one server named %q", node.Name)
}

func (c *cloudscale) stopped(ctx context.Context, node *corev1.Node) (bool, error) {
	uuid, ok := strings.CutPrefix(node.Spec.ProviderID, providerPrefix)
	if !ok {
		return false, nil
	}
	var one server
	err := c.get(ctx, "v1/servers/"+url.PathEscape(uuid), &one)
	return one.Status == "stopped", err
}

func (c *cloudscale) get(ctx context.Context, path string, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(c.url, "/")+"/"+path, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	request.Header.Set("User-Agent", "cloudscale-cloud-controller-manager")
	response, err := c.client.Do(request)
	if err != nil {
		return err
	}
	body, readErr := io.ReadAll(io.LimitReader(response.Body, maxBody))
	if err := errors.Join(readErr, response.Body.Close()); err != nil {
		return err
	}
	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound:
		return fmt.Errorf("GET %s: %w", path, errNoServer)
	default:
		return fmt.Errorf("GET %s: %s", path, response.Status)
	}
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf("GET %s: %w", path, err)
	}
	return nil
}
