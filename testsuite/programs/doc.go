// Package programs lets the real etcd and Kubernetes in bin/tools judge what internal/model/program says about them: the generated
// names, and the combinations that they refuse beside the flags of Talos.
package programs
