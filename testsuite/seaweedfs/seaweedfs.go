// Package seaweedfs runs a real S3 server for tests, which checks signatures and permissions. make bin/tools/weed installs its program.
package seaweedfs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// Bucket is the only one.
const Bucket = "replicas"

// Keys, which share one secret.
const (
	Writer      = "writer"
	OtherWriter = "other-writer"
	Reader      = "reader"
	admin       = "admin"
)

// startTimeout only ends a hang.
const startTimeout = 5 * time.Minute

// Server listens on loopback. Clients use a Gateway.
type Server struct {
	admin           *s3.Client
	address, secret string
	process         *proc.Process
	ports           []uint16
}

// New starts a server with an empty bucket in a folder.
func New(ctx context.Context, program, dir, secret string) (*Server, error) {
	s := &Server{secret: secret}
	args := []string{
		"-logtostderr", "server", "-dir=.", "-ip=127.0.0.1", "-master.peers=none", "-master.telemetry=false", "-volume.max=100",
		"-volume.minFreeSpace=200MiB", "-s3", "-s3.config=s3.json", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock",
	}
	for _, flag := range strings.Fields("s3.port s3.port.grpc master.port master.port.grpc volume.port volume.port.grpc filer.port filer.port.grpc") {
		port, err := proc.FreePort(netip.MustParseAddr("127.0.0.1"))
		if err != nil {
			return nil, err
		}
		s.ports, args = append(s.ports, port), append(args, fmt.Sprintf("-%s=%d", flag, port))
	}
	s.address = fmt.Sprint("127.0.0.1:", s.ports[0])
	config, err := json.Marshal(s.identities())
	if err := errors.Join(err, os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "s3.json"), config, 0o600)); err != nil {
		return nil, err
	}
	env := []string{"HOME=" + dir, "TMPDIR=" + dir}
	s.process, err = proc.Start(proc.Spec{Path: program, Args: args, Dir: dir, Env: env, Log: filepath.Join(dir, "weed.log")})
	if err != nil {
		return nil, fmt.Errorf("%w; run: make bin/tools/weed", err)
	}
	s.admin = s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: new("http://" + s.address), UsePathStyle: true, RetryMaxAttempts: 1,
		Credentials: credentials.NewStaticCredentialsProvider(admin, secret, ""),
	})
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := s.process.WaitReady(ctx, 200*time.Millisecond, func(ctx context.Context) error {
		_, _ = s.admin.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: new(Bucket)}) // it may exist by now
		// The second write waits until the master is 15 seconds old.
		return errors.Join(s.Put(ctx, "ready/1", []byte("ready")), s.Put(ctx, "ready/2", []byte("ready")), s.Delete(ctx, "ready"))
	}); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

func (s *Server) identities() any {
	type m = map[string]any
	var all []m
	writes := []string{"List:" + Bucket, "Read:" + Bucket, "Write:" + Bucket}
	for key, actions := range map[string][]string{admin: {"Admin"}, Writer: writes, OtherWriter: writes, Reader: writes[:2]} {
		all = append(all, m{"name": key, "credentials": []m{{"accessKey": key, "secretKey": s.secret}}, "actions": actions})
	}
	return m{"identities": all}
}

// Stop kills the server, and removes the sockets that it creates in a fixed folder.
func (s *Server) Stop() error {
	err := s.process.Kill()
	for _, port := range s.ports {
		sockets, _ := filepath.Glob(fmt.Sprintf("/tmp/seaweedfs-*-%d.sock", port)) // the pattern is right
		for _, name := range sockets {
			err = errors.Join(err, os.Remove(name))
		}
	}
	return err
}
