package lifecycle

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// readHardware reads the node as that of a pool is read. It repeats that, since the node may be slow or renew its certificate.
func (c *Cluster) readHardware(env Environment) {
	c.t.Helper()
	for begun := c.env.Elapsed(); ; time.Sleep(c.env.PollInterval()) {
		err := c.checkHardware(env)
		if err == nil {
			return
		}
		if c.env.Elapsed()-begun > env.ResponseTimeout() {
			c.t.Error(err)
			return
		}
	}
}

func (c *Cluster) checkHardware(env Environment) error {
	ctx, address, api := c.t.Context(), c.env.Address(), talos.Machines{}
	bundle, err := c.Bundle()
	if err != nil {
		return err
	}
	h, err := api.Hardware(ctx, bundle, address)
	if err != nil {
		return err
	}
	mac, diskBytes := env.Hardware()
	link, _, _ := h.LinkIn(netip.MustParsePrefix("10.0.2.0/24"))
	writable := slices.DeleteFunc(slices.Clone(h.Disks), func(d cluster.Disk) bool { return d.ReadOnly })
	fingerprint, err := c.fingerprint()
	switch {
	case err != nil:
		return err
	case h.Version != TalosVersion, h.Maintenance, h.Platform != "openstack", h.CPUs != 2, h.MemoryMiB < 3800, h.MemoryMiB > 4096, h.BootID == "":
		return fmt.Errorf("the system is %+v", h)
	case link.MAC != mac:
		return fmt.Errorf("the links are %+v, want MAC %s", h.Links, mac)
	case len(writable) != 1, !writable[0].System, writable[0].Bytes != diskBytes, h.DiskID(writable[0]) == "",
		!slices.Contains(writable[0].Contents, "gpt"), !slices.Contains(writable[0].Contents, "xfs"):
		return fmt.Errorf("the disks are %+v", h.Disks)
	case h.Fingerprint != fingerprint:
		return fmt.Errorf("the fingerprint is %s, not %s", h.Fingerprint, fingerprint)
	}
	if _, err := api.Hardware(ctx, secrets.Value{}, address); !fault.Is(err, fault.Unauthorized) {
		return fmt.Errorf("without the cluster's PKI, the kind of error is %q", fault.KindOf(err))
	}
	facts, err := api.Facts(ctx, bundle, address)
	if name := c.target("c1").Node.Name; err == nil && facts.Hostname != name {
		return fmt.Errorf("the host name is %q, not %q", facts.Hostname, name)
	}
	return err
}

// fingerprint is that of the certificate which the node shows.
func (c *Cluster) fingerprint() (string, error) {
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: callTimeout}, Config: &tls.Config{InsecureSkipVerify: true}}
	conn, err := dialer.DialContext(c.t.Context(), "tcp", net.JoinHostPort(c.env.Address(), "50000"))
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }() // nothing was sent
	sum := sha256.Sum256(conn.(*tls.Conn).ConnectionState().PeerCertificates[0].RawSubjectPublicKeyInfo)
	return base64.StdEncoding.EncodeToString(sum[:]), nil
}
