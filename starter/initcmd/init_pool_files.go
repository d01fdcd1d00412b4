package initcmd

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/starter/cli"
)

// initPoolFile is the file of the pool that ichor init writes.
const initPoolFile = "pool.yaml"

func refuseExisting(file string) error {
	if _, err := os.Lstat(file); err == nil {
		return fault.New(fault.Conflict, "write "+file, "the file exists; move it, or use another folder")
	}
	return nil
}

// addUnfit adds what would keep a group from taking each machine.
func (p *poolSetup) addUnfit(l cli.Loaded, out *initResult) {
	t := l.Cluster.Normalise().Spec.Talos
	requester := poolplan.Requester{
		Cluster: p.name, Subnet: p.network,
		Pinned: cluster.Pinned{Contract: t.Contract, TalosVersion: t.Version, ImageURL: "the metal ISO of Talos " + t.Version},
	}
	out.PoolFile = initPoolFile
	for _, m := range p.machines {
		if why := (poolplan.Candidate{Entry: m.Entry, Hardware: m.Hardware, Address: m.Address}).Unfit(requester, time.Now()); why != "" {
			out.Warnings = append(out.Warnings, plan.Refusal{Field: cluster.PoolField, Reason: m.Entry.Name + ": " + why})
			out.Refused = !out.Exists
		}
	}
}

// write creates the files of the pool and of the spec, or neither.
func (p *poolSetup) write(spec []byte) error {
	if err := writeNewFile(initPoolFile, p.poolFile()); err != nil {
		return err
	}
	if err := writeNewFile(p.file, spec); err != nil {
		return errors.Join(err, os.Remove(initPoolFile))
	}
	return nil
}

// unwrittenPool is the file of a pool for the validation of its spec, before either is written.
type unwrittenPool []byte

// Open implements fs.FS.
func (u unwrittenPool) Open(name string) (fs.File, error) {
	if name != initPoolFile {
		return nil, fs.ErrNotExist
	}
	return unwrittenFile{bytes.NewReader(u)}, nil
}

type unwrittenFile struct{ *bytes.Reader }

func (unwrittenFile) Stat() (fs.FileInfo, error) { return nil, errors.ErrUnsupported }
func (unwrittenFile) Close() error               { return nil }
