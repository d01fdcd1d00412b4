package main

import (
	"go/ast"
	"go/types"
	"log"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// commands are the functions that build the commands of Kubernetes, each in the package cmd/PROGRAM/app.
var commands = map[string]string{
	"kube-apiserver": "NewAPIServerCommand", "kube-controller-manager": "NewControllerManagerCommand", "kube-proxy": "NewProxyCommand",
	"kube-scheduler": "NewSchedulerCommand", "kubelet": "NewKubeletCommand",
}

// gatePackages declare the feature gates, which all programs of Kubernetes share. Older versions lack some of them.
var gatePackages = []string{
	"kubernetes/pkg/features", "apiserver/pkg/features", "apiextensions-apiserver/pkg/features", "controller-manager/pkg/features",
	"client-go/features", "component-base/logs/api/v1", "component-base/metrics/features", "component-base/zpages/features",
}

func readKubernetes(version string) []fact {
	modules := []string{"k8s.io/kubernetes@v" + version}
	for _, name := range []string{"apiextensions-apiserver", "apiserver", "client-go", "cloud-provider", "component-base", "controller-manager"} {
		modules = append(modules, "k8s.io/"+name+"@v0"+version[1:])
	}
	if minorOf(version) >= 37 { // it has the name of a flag of the kubelet
		const cadvisor = "github.com/google/cadvisor/lib"
		modules = append(modules, cadvisor+"@v"+required(download(modules[0])["k8s.io/kubernetes"], cadvisor))
	}
	s := open(modules...)
	var out []fact
	for _, path := range gatePackages {
		out = append(out, s.gates("kubernetes", s.load("k8s.io/"+path), minorOf(version))...)
	}
	for program, function := range commands {
		out = append(out, s.flags(program, "k8s.io/kubernetes/cmd/"+program+"/app", function)...)
	}
	for _, e := range elements(s.load("k8s.io/kubernetes/pkg/kubeapiserver/options"), "AllOrderedPlugins") {
		out = append(out, fact{"kube-apiserver", "plugin", s.text(e), "-"})
	}
	inspect(s.load("k8s.io/kubernetes/cmd/kube-controller-manager/app"), func(l *ast.CompositeLit) {
		if l.Type == nil || lastName(l.Type).Name != "ControllerDescriptor" {
			return
		}
		f := fields(l)
		name := s.text(f["name"])
		out = append(out, fact{"kube-controller-manager", "controller", name, name})
		if aliases, ok := f["aliases"].(*ast.CompositeLit); ok {
			for _, e := range aliases.Elts {
				out = append(out, fact{"kube-controller-manager", "controller", s.text(e), name})
			}
		}
	})
	return out
}

func readEtcd(version string) []fact {
	const server = "go.etcd.io/etcd/server/v3"
	s := open(server+"@v"+version, "go.etcd.io/etcd/pkg/v3@v"+version)
	features := s.load(server + "/features")
	out := slices.Concat(s.flags("etcd", server+"/etcdmain", "newConfig"), s.gates("etcd", features, 0))
	for _, e := range elements(s.load(server+"/etcdmain"), "ignored") {
		out = append(out, fact{"etcd", "flag", s.text(e), "text"})
	}
	for _, e := range elements(features, "ExperimentalFlagToFeatureMap") {
		pair := e.(*ast.KeyValueExpr)
		out = append(out, fact{"etcd", "gate-of-flag", s.text(pair.Key), s.text(pair.Value)})
	}
	return out
}

// gates reads the maps from feature gates to their settings, and to the gates that they need.
func (s *source) gates(owner string, p *pkg, minor int) (out []fact) {
	inspect(p, func(l *ast.CompositeLit) {
		m, ok := l.Type.(*ast.MapType)
		if !ok || lastName(m.Key).Name != "Feature" {
			return
		}
		for _, e := range l.Elts {
			pair := e.(*ast.KeyValueExpr)
			name, specs := s.text(pair.Key), []ast.Expr{pair.Value}
			switch lastName(m.Value).Name {
			case "FeatureSpec":
			case "VersionedSpecs":
				specs = pair.Value.(*ast.CompositeLit).Elts
			default:
				for _, needed := range pair.Value.(*ast.CompositeLit).Elts {
					out = append(out, fact{owner, "needs", name, s.text(needed)})
				}
				continue
			}
			if state := s.state(specs, minor); state != "" {
				out = append(out, fact{owner, "gate", name, state})
			}
		}
	})
	if len(out) > 0 { // the library adds these
		out = append(out, fact{owner, "gate", "AllAlpha", "false"}, fact{owner, "gate", "AllBeta", "false"})
	}
	return out
}

// state returns the default of a feature gate in a minor, with "locked-" before it if it cannot be changed.
func (s *source) state(specs []ast.Expr, minor int) (state string) {
	since := func(e ast.Expr) int {
		if e == nil {
			return -1
		}
		return minorOf(s.text(e.(*ast.CallExpr).Args[0]))
	}
	isTrue := func(e ast.Expr) bool { return e != nil && types.ExprString(e) == "true" }
	for _, spec := range specs {
		if f := fields(spec); since(f["Version"]) <= minor && since(f["MinCompatibilityVersion"]) < minor {
			state = strconv.FormatBool(isTrue(f["Default"]))
			if isTrue(f["LockToDefault"]) {
				state = "locked-" + state
			}
		}
	}
	return state
}

func minorOf(version string) int {
	n, err := strconv.Atoi(strings.Split(version, ".")[1])
	if err != nil {
		log.Fatal(err)
	}
	return n
}

// readKubeletFields reads the type into which Talos decodes the kubelet's config. The fields of structs in other packages
// are left out.
func readKubeletFields(version string) (out []fact) {
	declared := map[string]ast.Expr{}
	inspect(open("k8s.io/kubelet@v"+version).load("k8s.io/kubelet/config/v1beta1"), func(t *ast.TypeSpec) { declared[t.Name.Name] = t.Type })
	var read func(path string, e ast.Expr) string
	read = func(path string, e ast.Expr) string {
		switch e := e.(type) {
		case *ast.StarExpr:
			return read(path, e.X)
		case *ast.ArrayType:
			return "list"
		case *ast.MapType:
			return "map-of-" + read(path, e.Value)
		case *ast.SelectorExpr:
			if e.Sel.Name == "Duration" {
				return "duration"
			}
			return "map"
		case *ast.StructType:
			for _, f := range e.Fields.List {
				name, _, _ := strings.Cut(reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json"), ",")
				if name != "" {
					out = append(out, fact{"talos", "field", path + name, read(path+name+".", f.Type)})
				}
			}
			return "struct"
		}
		if t, ok := declared[lastName(e).Name]; ok {
			return read(path, t)
		}
		return typeOf(lastName(e).Name)
	}
	read("", declared["KubeletConfiguration"])
	return out
}
