package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"slices"
	"time"
)

const (
	account = "/var/run/secrets/kubernetes.io/serviceaccount/"
	// cloud is where machines find the cloud's API (vm.Services).
	cloud = "http://10.77.0.1:5000/v1/"
	// uninitialized is the taint with which a kubelet waits for the cloud controller.
	uninitialized = "node.cloudprovider.kubernetes.io/uninitialized"
)

type object = map[string]any

type node struct {
	Metadata struct{ Name, ResourceVersion string }
	Spec     struct{ Taints []object }
}

type server struct {
	UUID, Name string
	Interfaces []struct {
		Type      string
		Addresses []struct {
			Version int
			Address string
		}
	}
}

// controller calls both APIs. Like client-go, it reads the certificate authority once and its token at each request.
type controller struct {
	client *http.Client
	nodes  string // URL
}

// controlNodes gives new nodes their provider ID and addresses, and takes their taint off.
func controlNodes() error {
	authority, err := os.ReadFile(account + "ca.crt")
	if err != nil {
		return err
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	c := controller{
		client: &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}}},
		nodes:  "https://" + net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")) + "/api/v1/nodes",
	}
	for ; ; time.Sleep(5 * time.Second) {
		var list struct{ Items []node }
		if err := c.kubernetes(http.MethodGet, c.nodes, nil, &list); err != nil {
			log.Print(err)
		}
		for _, n := range list.Items {
			others := slices.DeleteFunc(slices.Clone(n.Spec.Taints), func(t object) bool { return t["key"] == uninitialized })
			if len(others) < len(n.Spec.Taints) {
				log.Printf("initialize %s: error %v", n.Metadata.Name, c.initialize(n, others))
			}
		}
	}
}

func (c controller) initialize(n node, taints []object) error {
	var servers []server
	if err := c.call(http.MethodGet, cloud+"servers", os.Getenv("CLOUDSCALE_ACCESS_TOKEN"), nil, &servers); err != nil {
		return err
	}
	at := slices.IndexFunc(servers, func(s server) bool { return s.Name == n.Metadata.Name })
	if at < 0 {
		return fmt.Errorf("no server is named %s", n.Metadata.Name)
	}
	addresses := []object{{"type": "Hostname", "address": n.Metadata.Name}}
	for _, i := range servers[at].Interfaces {
		for _, a := range i.Addresses {
			if a.Version == 4 {
				addresses = append(addresses, object{"type": map[string]string{"public": "ExternalIP", "private": "InternalIP"}[i.Type], "address": a.Address})
			}
		}
	}
	// The taint goes last, so that a failure before it leads to another attempt.
	url := c.nodes + "/" + n.Metadata.Name
	var changed node
	err := c.kubernetes(http.MethodPatch, url+"/status",
		object{"metadata": object{"resourceVersion": n.Metadata.ResourceVersion}, "status": object{"addresses": addresses}}, &changed)
	if err != nil {
		return err
	}
	return c.kubernetes(http.MethodPatch, url, object{
		"metadata": object{"resourceVersion": changed.Metadata.ResourceVersion},
		"spec":     object{"providerID": "cloudscale://" + servers[at].UUID, "taints": taints},
	}, &changed)
}

func (c controller) kubernetes(method, url string, in object, out any) error {
	token, err := os.ReadFile(account + "token")
	if err != nil {
		return err
	}
	return c.call(method, url, string(token), in, out)
}

func (c controller) call(method, url, token string, in object, out any) error {
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			return err
		}
	}
	request, err := http.NewRequest(method, url, &body)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Content-Type", "application/merge-patch+json")
	response, err := c.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s: %s", method, url, response.Status, answer)
	}
	return json.Unmarshal(answer, out)
}
