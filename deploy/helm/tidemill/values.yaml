image:
  # Build deploy/Dockerfile, and push it to a registry that the cluster can reach.
  repository: tidemill
  # The default is the chart's appVersion.
  tag: ""
  pullSecrets: []

clusterDomain: cluster.local
# Creates a PodMonitor for each role, which needs the Prometheus Operator.
podMonitor: false

# Every role has these values:
#   replicas       0 leaves the role out, except for the broker, which needs at least its voters.
#   config         Configuration keys, which are stored in a Secret. They override those of the chart.
#   secretVolume   An existing Secret, mounted at /etc/tidemill/secrets. Refer to its files by path, or with
#                  ${directory:/etc/tidemill/secrets:NAME} and config.providers=directory.
#   scrape         More fields of the PodMonitor's endpoint, such as tlsConfig and basicAuth.
#   resources, nodeSelector, tolerations

broker:
  replicas: 3
  # The first brokers are the voters. Do not change this number or the cluster id after the installation.
  voters: 3
  # From `tidemill storage random-uuid`. The default is derived from the namespace and the release name.
  clusterId: ""
  storage: { size: 50Gi, class: "" }
  resources:
    requests: { cpu: 500m, memory: 512Mi }

registry:
  replicas: 1
  resources:
    requests: { cpu: 50m, memory: 64Mi }

connect:
  replicas: 1
  resources:
    requests: { cpu: 250m, memory: 256Mi }

sql:
  replicas: 1
  # State is restored from changelog topics, so this volume only shortens a restart.
  storage: { size: 20Gi, class: "" }
  resources:
    requests: { cpu: 500m, memory: 512Mi }

console:
  replicas: 1
  resources:
    requests: { cpu: 50m, memory: 64Mi }
