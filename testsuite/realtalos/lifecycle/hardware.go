package lifecycle

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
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
	writable := slices.DeleteFunc(slices.Clone(h.Disks), func(d live.Disk) bool { return d.ReadOnly })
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
	if err != nil {
		return err
	}
	return c.checkReport(bundle, diskBytes)
}

// checkReport reads what the page of a node shows.
func (c *Cluster) checkReport(bundle secrets.Value, diskBytes uint64) error {
	ctx, address, api := c.t.Context(), c.env.Address(), talos.Machines{}
	r, err := api.Report(ctx, bundle, address)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(r.Services, func(s live.TalosService) bool { return s.ID == "apid" && s.State == "Running" && !s.Since.IsZero() }) ||
		!slices.ContainsFunc(r.Disks, func(d live.NodeDisk) bool { return uint64(d.Bytes) == diskBytes }) ||
		!slices.ContainsFunc(r.Mounts, func(m live.NodeMount) bool { return m.Path == "/var" && m.FreeBytes > 0 }) {
		return fmt.Errorf("the report is %+v", r)
	}
	var log strings.Builder
	if err := api.Log(ctx, bundle, address, "machined", 3, &log); err != nil {
		return err
	}
	// The node may log a line while it sends the others.
	if lines := strings.Count(log.String(), "\n"); lines < 3 || lines > 10 {
		return fmt.Errorf("the last three lines of a log are %q", &log)
	}
	if err := api.Log(ctx, bundle, address, "ext-none", 3, &log); !fault.Is(err, fault.NotYet) {
		return fmt.Errorf("for a log that does not exist, the kind of error is %q", fault.KindOf(err))
	}
	return nil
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
