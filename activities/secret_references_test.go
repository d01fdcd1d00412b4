package activities_test

import (
	"context"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// sameValue resolves every reference to itself.
type sameValue string

func (v sameValue) Resolve(context.Context, secrets.Ref) (secrets.Value, error) {
	return secrets.NewValue([]byte(v)), nil
}

func TestOnlyNewReferencesToEncryptedFilesAreRefused(t *testing.T) {
	const encrypted = "$ANSIBLE_VAULT;1.1;AES256\n6162\n"
	file, env := cluster.KubeSecret{From: "file:/run/token"}, cluster.KubeSecret{From: "env:TOKEN"}
	for name, tc := range map[string]struct {
		secret  cluster.KubeSecret
		value   sameValue
		inUse   []cluster.KubeSecret
		refused bool
	}{
		"plain text":      {secret: file, value: "password"},
		"a new file":      {secret: file, value: encrypted, inUse: []cluster.KubeSecret{env}, refused: true},
		"a file in use":   {secret: file, value: encrypted, inUse: []cluster.KubeSecret{file}},
		"from a variable": {secret: env, value: encrypted},
	} {
		if err := activities.CheckSecret(t.Context(), tc.value, tc.secret, tc.inUse); fault.Is(err, fault.Invalid) != tc.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
