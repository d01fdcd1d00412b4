summary: Argo CD, for GitOps
addon:
  namespace: argocd
  chart:
    repository: https://argoproj.github.io/argo-helm
    name: argo-cd
    version: 10.1.1
    sha256: a677dfa6ca7e9f9a71fe9bf54ea86a9011d5c7db8e137c5171e78c4493af20e5
tried: {version: 10.1.1, objects: 60, clouds: [aws, cloudscale]}
