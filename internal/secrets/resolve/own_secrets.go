package resolve

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ownVariables are settings of Ichor's processes that are secrets themselves: the key
// of the store, and what they log in to Temporal, to a store in S3 and to AWS with.
// No spec needs them, and with them a spec could reach everything.
var ownVariables = []string{
	"ICHOR_STORE_KEY", "TEMPORAL_API_KEY", "TEMPORAL_TLS_CLIENT_KEY_DATA", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN",
}

// ownFiles are variables that name files of the same kind.
var ownFiles = []string{"TEMPORAL_TLS_CLIENT_KEY_PATH", "TEMPORAL_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_WEB_IDENTITY_TOKEN_FILE"}

// kernelFolders show the memory and the environment of processes, this one's included.
var kernelFolders = []string{"/proc", "/sys"}

func refuseOwn(name string) error {
	return fault.New(fault.Unsafe, "", "%s is a secret of Ichor itself, which no reference may name", name)
}

// ownVariable refuses a variable that this process has for itself.
func (r *Resolver) ownVariable(name string) error {
	if slices.Contains(ownVariables, name) || slices.Contains(r.o.Own, secrets.Ref("env:"+name)) {
		return refuseOwn("the environment variable")
	}
	return nil
}

// ownPath refuses names below the folders of the kernel, whatever links lead there.
func ownPath(name string) error {
	if real, err := filepath.EvalSymlinks(name); err == nil {
		name = real
	}
	for _, folder := range kernelFolders {
		if name == folder || strings.HasPrefix(name, folder+"/") {
			return refuseOwn("anything in " + folder)
		}
	}
	return nil
}

// ownFile refuses an open file that this process has for itself, by whatever name it
// was opened.
func (r *Resolver) ownFile(info fs.FileInfo) error {
	var names []string
	for _, ref := range r.o.Own {
		if ref.Scheme() == "file" {
			names = append(names, ref.Path())
		}
	}
	for _, variable := range ownFiles {
		if name, ok := r.o.LookupEnv(variable); ok && name != "" {
			names = append(names, name)
		}
	}
	for _, name := range names {
		if own, err := os.Stat(name); err == nil && os.SameFile(own, info) {
			return refuseOwn("the file")
		}
	}
	return nil
}
