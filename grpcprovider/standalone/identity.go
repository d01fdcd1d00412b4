package standalone

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/google/uuid"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// identify returns the uid of the cluster, with which its machines are tagged. It is created once and kept
// in the store, and does not follow from the file: another installation may have the same file, and
// machines of its own. The same name in another account is another cluster.
func identify(ctx context.Context, st Store, cloud, credentials, name string) (string, error) {
	derived := derivedUID(cloud, credentials, name)
	key := "standalone/" + name + "/" + derived
	kept, err := st.GetObject(ctx, key)
	if !fault.Is(err, fault.NotFound) {
		return kept.RevealString(), err
	}
	uid := uuid.NewString()
	// A store with user data and without a uid is older: its uid followed from the file, and the
	// machines are tagged with it.
	bodies, err := st.List(ctx, "clusters/"+name+"/bodies")
	if err != nil {
		return "", err
	}
	if len(bodies) > 0 {
		uid = derived
	}
	err = st.CreateObject(ctx, key, secrets.NewValue([]byte(uid)))
	if !fault.Is(err, fault.Conflict) {
		return uid, err
	}
	kept, err = st.GetObject(ctx, key) // another provider was faster
	return kept.RevealString(), err
}

// derivedUID is a UUID, version 8 (RFC 9562), that follows from the cloud, the reference of its
// credentials and the name of the cluster.
func derivedUID(cloud, credentials, name string) string {
	b := sha256.Sum256([]byte("ichor standalone\n" + cloud + "\n" + credentials + "\n" + name))
	b[6] = b[6]&0x0f | 0x80
	b[8] = b[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
}
