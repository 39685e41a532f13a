# Three servers, their agents, a gateway, Prometheus and Grafana on one machine. In this folder: docker compose up -d
# See docs/operations/docker.md.

name: bramble

# The image's entry point is the init process tini, so no service needs `init: true`.
x-bramble: &bramble
  image: ${BRAMBLE_IMAGE:-localhost/bramble:0.17.0}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 30s
  # The second entry keeps Docker from creating an anonymous volume. Servers have a named volume there.
  tmpfs: ["/tmp:mode=1777", "/var/lib/bramble:uid=65532,gid=65532,mode=0750"]

x-after-keys: &after-keys
  keys: { condition: service_completed_successfully }

x-server: &server
  <<: *bramble
  depends_on: *after-keys
  tmpfs: ["/tmp:mode=1777"]
  # The health check and `docker compose exec n1 bramble …` use the same environment.
  environment:
    BRAMBLE_KEY_FILE: /keys/cluster/cluster.key
    BRAMBLE_LISTEN: 0.0.0.0:7700
    BRAMBLE_PEERS: n1=n1:7700,n2=n2:7700,n3=n3:7700

# An agent does not share its server's network namespace, since it would lose it when that server restarts.
x-agent: &agent
  <<: *bramble
  depends_on: &after-servers
    n1: { condition: service_started }
    n2: { condition: service_started }
    n3: { condition: service_started }
  environment:
    BRAMBLE_KEY_FILE: /keys/observer/observer.key
    BRAMBLE_LISTEN: 0.0.0.0:7710
    BRAMBLE_AGENTS: agent1:7710,agent2:7710,agent3:7710
    BRAMBLE_PROMETHEUS: http://prometheus:9090
    BRAMBLE_GRAFANA: http://localhost:${GRAFANA_PORT:-3000}
  volumes: ["observer-key:/keys/observer:ro"]
  healthcheck:
    test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:7710/healthz"]

services:
  keys:
    <<: *bramble
    build:
      context: ../..
      dockerfile: deploy/container/Dockerfile
    entrypoint: [tini, --, bramble-keys]
    command: [create]
    restart: "no"
    network_mode: none
    healthcheck: { disable: true }
    volumes:
      - cluster-key:/keys/cluster
      - client-key:/keys/client
      - gateway-key:/keys/gateway
      - observer-key:/keys/observer

  n1:
    <<: *server
    command: [server, --node, n1]
    volumes: ["n1:/var/lib/bramble", "cluster-key:/keys/cluster:ro"]
  n2:
    <<: *server
    command: [server, --node, n2]
    volumes: ["n2:/var/lib/bramble", "cluster-key:/keys/cluster:ro"]
  n3:
    <<: *server
    command: [server, --node, n3]
    volumes: ["n3:/var/lib/bramble", "cluster-key:/keys/cluster:ro"]

  agent1:
    <<: *agent
    command: [agent, --node, n1, --server, "n1:7700", --gateway, "http://gateway:7780"]
    ports: ["127.0.0.1:${CONSOLE_PORT:-7710}:7710"]
  agent2:
    <<: *agent
    command: [agent, --node, n2, --server, "n2:7700"]
  agent3:
    <<: *agent
    command: [agent, --node, n3, --server, "n3:7700"]

  gateway:
    <<: *bramble
    depends_on: *after-servers
    command: [gateway]
    environment:
      BRAMBLE_KEY_FILE: /keys/gateway/gateway.key
      BRAMBLE_GATEWAY_TOKENS: /keys/gateway/tokens.json
      BRAMBLE_LISTEN: 0.0.0.0:7780
      BRAMBLE_SERVERS: n1,n2,n3
    # Writable, for `docker compose exec gateway bramble gateway token NAME`.
    volumes: ["gateway-key:/keys/gateway"]
    ports: ["127.0.0.1:${GATEWAY_PORT:-7780}:7780"]
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:7780/v1/ready"]

  prometheus:
    image: prom/prometheus:v3.17.0
    restart: unless-stopped
    command: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus]
    volumes:
      - ../../dashboards/prometheus/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../../dashboards/prometheus/rules:/etc/prometheus/rules:ro
      - ./targets:/etc/prometheus/targets:ro
      - prometheus:/prometheus
    ports: ["127.0.0.1:${PROMETHEUS_PORT:-9090}:9090"]

  grafana:
    image: grafana/grafana:13.2.9
    restart: unless-stopped
    environment:
      BRAMBLE_DASHBOARDS: /etc/grafana/dashboards
      BRAMBLE_PROMETHEUS_URL: http://prometheus:9090
      # Anonymous viewers, and no administrator with a default password.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/bramble/cluster.json
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      # The dashboards use only built-in panels.
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: "false"
      GF_PLUGINS_PREINSTALL_DISABLED: "true"
    volumes:
      - ../../dashboards/grafana/provisioning/dashboards:/etc/grafana/provisioning/dashboards:ro
      - ../../dashboards/grafana/provisioning/datasources:/etc/grafana/provisioning/datasources:ro
      - ../../dashboards/grafana/dashboards:/etc/grafana/dashboards:ro
    ports: ["127.0.0.1:${GRAFANA_PORT:-3000}:3000"]

volumes:
  n1:
  n2:
  n3:
  cluster-key:
  client-key:
  gateway-key:
  observer-key:
  prometheus:
