package machineconfig

import (
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/patchref"
)

// patchesWithValues returns the patches with values, or else placeholders, in place of the references that the spec lists.
func (req RenderRequest) patchesWithValues() (out []cluster.Patch, err error) {
	var values map[string]string
	if req.Secrets != nil {
		values = map[string]string{}
	}
	for ref, v := range req.Secrets {
		values[ref] = string(v.Reveal())
	}
	out = slices.Clone(req.Patches)
	for i, p := range out {
		if out[i].Body, err = patchref.Replace(p.Body, req.Spec.Talos.References, values); err != nil {
			return nil, wrongField("render machine config", p.Field, "%v", err)
		}
	}
	return out, nil
}

// withoutSecrets puts the references back into a message, since Talos does not quote each value that it refuses.
func (req RenderRequest) withoutSecrets(message string) string {
	for ref, v := range req.Secrets {
		message = strings.ReplaceAll(message, v.RevealString(), "the value of "+ref)
	}
	return message
}
