name: Feature request
description: Something that Ichor should be able to do
labels: [enhancement]
body:
  - type: textarea
    id: task
    attributes:
      label: What do you want to do?
      description: Describe the task, and how you do it today.
    validations:
      required: true
  - type: textarea
    id: proposal
    attributes:
      label: What would you type?
      description: A command or some lines of a spec, if you have an idea.
