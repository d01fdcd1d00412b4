package kubeact

// The tests of this package are external, since their fixture imports it. This is the unexported name that they use.
const VolumesTimeout = volumesTimeout
