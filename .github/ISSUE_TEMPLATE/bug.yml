name: Bug report
description: Ichor does something wrong, or not what the manual says
labels: [bug]
body:
  - type: markdown
    attributes:
      value: >-
        Issues are public. Paste no tokens, keys, kubeconfigs, talosconfigs, machine configs or files of `ichor export`.
  - type: textarea
    id: what
    attributes:
      label: What happened, and what did you expect?
    validations:
      required: true
  - type: textarea
    id: steps
    attributes:
      label: Commands and their output
      description: Add the exit code and, for a cluster that exists, the output of `ichor status NAME`.
      render: console
    validations:
      required: true
  - type: textarea
    id: spec
    attributes:
      label: Spec
      description: The part that matters, with the versions of Talos and Kubernetes. Check its patches for secrets.
      render: yaml
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `ichor --version`, and the line "worker" of `ichor doctor` if it differs.
    validations:
      required: true
  - type: dropdown
    id: machines
    attributes:
      label: Where do the machines run?
      options: [Own machines, cloudscale.ch, AWS, The demo, Does not matter]
    validations:
      required: true
  - type: dropdown
    id: installation
    attributes:
      label: How does Ichor run?
      options: [ichor up, Helm chart, systemd, Otherwise]
