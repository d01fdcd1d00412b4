package machineconfig

import (
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
	"go.yaml.in/yaml/v4"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/apis/apiserver"
	"k8s.io/apiserver/pkg/apis/apiserver/install"
	"k8s.io/apiserver/pkg/apis/apiserver/validation"
	"k8s.io/apiserver/pkg/apis/audit"
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"
	auditvalidation "k8s.io/apiserver/pkg/apis/audit/validation"
	authenticationcel "k8s.io/apiserver/pkg/authentication/cel"
	authorizationcel "k8s.io/apiserver/pkg/authorization/cel"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/program"
)

// Compilers of CEL take some milliseconds to build, and most configs need none.
var (
	authenticationCompiler = sync.OnceValue(authenticationcel.NewDefaultCompiler)
	authorizationCompiler  = sync.OnceValue(authorizationcel.NewDefaultCompiler)
	// strictDecoder reads the files of kube-apiserver as that does: with defaults, and without unknown fields.
	strictDecoder = sync.OnceValue(func() runtime.Decoder {
		scheme := runtime.NewScheme()
		install.Install(scheme)
		_, _ = audit.AddToScheme(scheme), auditv1.AddToScheme(scheme) // they fail only for types that the scheme has already
		return serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDecoder()
	})
)

// refusedDocuments returns what the validation of Kubernetes finds in the files that Talos writes for the API server of a control plane.
func refusedDocuments(cfg coreconfig.Provider, api program.Start) (out []live.RefusedSetting) {
	add := func(name string, reasons []string) {
		for _, why := range reasons {
			out = append(out, live.RefusedSetting{
				Component: program.APIServer, Kind: "document", Name: name, Why: "which Kubernetes refuses (" + why + ")", Instead: "correct that field",
				When: live.ExitsAtStart,
			})
		}
	}
	if name, file := authenticationFile(cfg); file != nil {
		add(name, validateFile(file, func(c *apiserver.AuthenticationConfiguration) field.ErrorList {
			if len(c.JWT) == 0 {
				return validation.ValidateAuthenticationConfiguration(nil, c, nil)
			}
			return validation.ValidateAuthenticationConfiguration(authenticationCompiler(), c, issuersOf(cfg))
		}))
	}
	for _, a := range cfg.K8sAuthorizerConfigs() {
		if a.Type() == "Webhook" && api.Preset["authorization-config"] != "" {
			add("of the authorizer "+a.Name(), validateFile(map[string]any{
				"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthorizationConfiguration",
				"authorizers": []any{map[string]any{"type": a.Type(), "name": a.Name(), "webhook": a.Webhook()}},
			}, validateWebhook))
		}
	}
	if policy := cfg.K8sAuditPolicyConfig(); policy != nil && len(api.Flags["audit-policy-file"]) == 0 {
		add("of the audit policy", validateFile(policy.Configuration(), validatePolicy))
	}
	return out
}

// authenticationFile returns the authentication config of the API server with a name for it; nil if it has none, or that is not known.
func authenticationFile(cfg coreconfig.Provider) (name string, file map[string]any) {
	api := cfg.K8sAPIServerConfig()
	if doc := cfg.K8sAuthenticationConfig(); doc != nil && api.UseAuthenticationConfig() {
		file = map[string]any{}
		maps.Copy(file, doc.Configuration())
		file["apiVersion"], file["kind"] = "apiserver.config.k8s.io/v1beta1", "AuthenticationConfiguration" // as Talos writes it
		return k8s.KubeAuthenticationConfig, file
	}
	named := lastValues(program.AsRead(api.ExtraArgs()))["authentication-config"]
	files, _ := cfg.Machine().Files() // Talos' type never fails
	for _, f := range files {
		if named != "" && path.Base(f.Path()) == path.Base(named) && yaml.Unmarshal([]byte(f.Content()), &file) == nil {
			return f.Path(), file
		}
	}
	return "", nil
}

// validateFile decodes a file and validates it. The reasons name fields, and leave out their values.
func validateFile[T runtime.Object](file map[string]any, validate func(T) field.ErrorList) (reasons []string) {
	text, err := json.Marshal(file)
	if err != nil {
		return []string{"it has keys that are not text"}
	}
	decoded, _, err := strictDecoder().Decode(text, nil, nil)
	typed, ok := decoded.(T)
	switch {
	case runtime.IsStrictDecodingError(err) && file["kind"] == "AuthorizationConfiguration": // Talos drops the unknown fields of a webhook
	case runtime.IsStrictDecodingError(err):
		return []string{fault.OneLine(err.Error())}
	case runtime.IsMissingKind(err), runtime.IsMissingVersion(err), runtime.IsNotRegisteredError(err), err == nil && !ok:
		return []string{"its apiVersion or kind is missing or wrong"}
	case err != nil:
		return []string{Explain(err)}
	}
	for _, e := range validate(typed) {
		reasons = append(reasons, fault.OneLine(fmt.Sprintf("%s: %s %s", e.Field, e.Type, e.Detail)))
	}
	return reasons
}

// validateWebhook leaves out whether the kubeconfig exists, which only the node knows.
func validateWebhook(c *apiserver.AuthorizationConfiguration) field.ErrorList {
	webhook, known := c.Authorizers[0].Webhook, sets.New("Webhook")
	return slices.DeleteFunc(validation.ValidateAuthorizationConfiguration(authorizationCompiler(), nil, c, known, known), func(e *field.Error) bool {
		return strings.HasSuffix(e.Field, ".kubeConfigFile") && e.Type == field.ErrorTypeInvalid && path.IsAbs(*webhook.ConnectionInfo.KubeConfigFile)
	})
}

func validatePolicy(p *audit.Policy) field.ErrorList {
	if len(p.Rules) == 0 {
		return field.ErrorList{field.Required(field.NewPath("rules"), "a policy needs at least one")}
	}
	return auditvalidation.ValidatePolicy(p)
}
