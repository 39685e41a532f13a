# The agents of compose.yaml, for Prometheus.
- targets: ["agent1:7710"]
  labels: { cluster: bramble, node: n1 }
- targets: ["agent2:7710"]
  labels: { cluster: bramble, node: n2 }
- targets: ["agent3:7710"]
  labels: { cluster: bramble, node: n3 }
