# SPDX-License-Identifier: Apache-2.0
#
# See docs/deploy/kubernetes.md, above all before you change `replicas` or `voters`.

image:
  repository: leat
  tag: ""  # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []  # names of Secrets

# The number of brokers. Their ids are 1 to `replicas`.
replicas: 3
# Brokers 1 to `voters` are the setting `controllers`: 1, 3 or 5. With 3 or 5, new topics get three
# replicas and min.insync.replicas=2.
voters: 3

# A Secret with the key `cluster.secret`. If empty, the chart generates one at installation.
# Set it if you use `helm template`, as Argo CD does.
clusterSecret: ""

# Broker settings and topic defaults, such as `retention.ms: 3d`. Quote "on" and "off".
settings: {}

# A broker runs one shard for each requested CPU, rounded up, unless `settings` has `shards`.
# Its memory.limit is the container's memory limit, at least 128Mi.
resources:
  requests: {cpu: 2, memory: 2Gi}
  limits: {memory: 2Gi}

# Each broker's volume. Kubernetes refuses to change these after installation.
storage:
  size: 100Gi
  className: ""  # default: the default storage class

rack:
  # A broker's rack is the zone of its node. Needs Kubernetes 1.35; before that it has no rack.
  fromZone: true
  # Racks by broker, in the order of their ids. Takes precedence over fromZone.
  names: []

# Set either `secret` or `issuerRef` to turn TLS on.
tls:
  secret: ""  # a Secret with tls.crt, tls.key and ca.crt
  issuerRef: {}  # of cert-manager, such as {name: my-ca, kind: ClusterIssuer}
  mode: required  # `optional` also accepts plaintext

# Set `adminSecret` to turn authentication and ACLs on.
auth:
  adminSecret: ""  # a Secret with `first.users` and the `password` of the super user admin
  mechanisms: [SCRAM-SHA-256, SCRAM-SHA-512]
  acl: enforce  # or log, or "off"
  superUsers: []  # besides admin
  # - name: app
  #   secret: app-password
  #   key: password  # the default
  #   acls:  # as for `leat acl add`; each may also have `deny: true` and `host`
  #     - {operations: [read, write], resources: [orders, "audit-*"]}
  #     - {operations: [read], resources: ["group:billing"]}
  users: []
  # The Job that adds the users takes its shell from here. /bin/busybox must be statically linked.
  shellImage: busybox:1.37.0-musl

# Set `brokers` to give each broker a Service for clients outside Kubernetes.
external:
  type: LoadBalancer  # or NodePort; ClusterIP if a gateway of your own routes to the Services
  # The address that each broker advertises, in the order of their ids. With NodePort, `port` is the
  # node port.
  # - {host: leat-1.example.org, port: 9094, annotations: {}}
  brokers: []
  annotations: {}  # of all these Services
  sourceRanges: []  # networks that a load balancer admits; default: all
  allowAnonymous: false  # whether to allow outside access without authentication

podDisruptionBudget:
  enabled: true

serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}

# A restarted broker has a new address. For this time it is not ready, and its leaderships do not
# return. It must cover the time for which the cluster's DNS and the clients cache the old address.
readinessDelaySeconds: 30
# Gives clients time to finish their retries before a rolling update stops the next broker.
minReadySeconds: 10
# `required`: each broker needs its own node. `preferred`: brokers may share one.
antiAffinity: required
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
# Where the platform assigns user ids, set the first three to null.
podSecurityContext:
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}

# For settings that are secret or name a file, such as LEAT_SSL_KEY_PASSWORD from a secretKeyRef.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
