summary: NVIDIA's GPU Operator, with the drivers for each group that has such GPUs
addon:
  namespace: gpu-operator
  namespaceLabels: {pod-security.kubernetes.io/enforce: privileged}
  chart: {repository: "https://helm.ngc.nvidia.com/nvidia", name: gpu-operator, version: v26.3.3}
  values:
    # Driver and toolkit are extensions of Talos.
    - inline: |
        driver: {enabled: false}
        toolkit: {enabled: false}
        hostPaths: {driverInstallDir: /usr/local}
        daemonsets: {tolerations: [{operator: Exists}]}
        node-feature-discovery: {worker: {tolerations: [{operator: Exists}]}}
gpuExtensions: [siderolabs/nvidia-container-toolkit-production, siderolabs/nvidia-open-gpu-kernel-modules-production]
needs: on OpenStack and on your own machines, the label ichor.dev/gpu on each group with GPUs
tried: {version: v26.3.3, objects: 25, clouds: [aws]}
