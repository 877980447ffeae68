image:
  # Build deploy/Dockerfile, and push it to a registry that the cluster can reach.
  repository: tidemill
  # The default is the chart's appVersion.
  tag: ""
  # Always, IfNotPresent or Never. By default, a node reuses an image with the same tag.
  pullPolicy: ""
  pullSecrets: []

clusterDomain: cluster.local
# Creates a PodMonitor for each role, which needs the Prometheus Operator.
podMonitor: false

# Spreads the pods of each role over zones: preferred, required or none. With required, a pod needs a node with the label
# topology.kubernetes.io/zone, and stays pending while it would unbalance the zones.
zoneSpread: preferred
# OpenShift assigns the user and group ids; elsewhere they are 1000. auto, true or false.
openShift: auto

# The pods never call the Kubernetes API, and get no token for it.
serviceAccount:
  create: false
  # The default is the release name with `create`, and otherwise the namespace's default account.
  name: ""
  annotations: {}

# Every role has these values:
#   replicas       0 leaves the role out, except for the broker, which needs at least its voters.
#   config         Configuration keys, which are stored in a Secret. They override those of the chart.
#   secretVolume   An existing Secret, mounted at /etc/tidemill/secrets. Refer to its files by path, or with
#                  ${directory:/etc/tidemill/secrets:NAME} and config.providers=directory.
#   scrape         More fields of the PodMonitor's endpoint, such as tlsConfig and basicAuth.
#   affinity       The default podAntiAffinity prefers one pod of the role per node. Yours replaces it.
#   topologySpreadConstraints   They replace the constraint of zoneSpread. The default labelSelector is the role's.
#   podSecurityContext          Its fields override those of the chart.
#   resources, nodeSelector, tolerations, priorityClassName, podLabels, podAnnotations, serviceAnnotations
#
# Every role but the broker can have an Ingress:
#   ingress: { host: console.example.com, className: nginx, tlsSecret: console-tls, annotations: {} }

broker:
  replicas: 3
  # The first brokers are the voters. Do not change this number or the cluster id after the installation.
  voters: 3
  # From `tidemill storage random-uuid`. The default is derived from the namespace and the release name.
  clusterId: ""
  storage: { size: 50Gi, class: "" }
  resources:
    requests: { cpu: 500m, memory: 512Mi }
  # Makes rollouts and drains wait for the in-sync replicas. Set it to false for an image without /health/in-sync.
  waitForIsr: true
  # The longest delay of a broker's stop while partitions need it for min.insync.replicas. At most 3600.
  stopWaitSeconds: 600
  # broker.rack by pod. Set at most one of the two.
  rack:
    # A label of the pod. Since Kubernetes 1.35, a pod gets topology.kubernetes.io/zone from its node.
    podLabel: ""
    # One name per broker, in the order of the pods.
    names: []
  # Listeners for clients outside Kubernetes, by lower-case name. Each has one Service per broker.
  #   type         LoadBalancer, NodePort or ClusterIP.
  #   port         The port in the pod.
  #   protocol     PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.
  #   addresses    The advertised HOST:PORT of each broker, in the order of the pods. PORT becomes the port of the
  #                Service, or its node port.
  #   annotations  Those of the Services, in which {host} and {index} are replaced.
  #   loadBalancerSourceRanges
  externalListeners: {}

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
