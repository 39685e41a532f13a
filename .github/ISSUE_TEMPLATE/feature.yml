name: Feature request
description: Something that you cannot do with bramble, or only with difficulty.
labels: [enhancement]
body:
  - type: textarea
    id: goal
    attributes:
      label: What do you want to do?
      description: Describe the task, and how you work around it today.
    validations:
      required: true
  - type: textarea
    id: proposal
    attributes:
      label: Proposal
      description: The call, command or setting that you would expect. Say so if etcd or another system has one.
