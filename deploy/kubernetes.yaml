# SPDX-License-Identifier: Apache-2.0
#
# A cluster of three brokers, for Kubernetes 1.28 or later (racks follow zones from 1.35 on).
# Set `image` to the Leat image in your registry. See docs/deploy/kubernetes.md.
#
#   kubectl create secret generic leat --from-literal=cluster.secret=$(openssl rand -hex 32)
#   kubectl apply -f deploy/kubernetes.yaml
#   kubectl exec leat-1 -- leat cluster wait --count 3 -b leat-1.leat:9092
#
# Keep the secret out of version control. Clients bootstrap from leat:9092, and brokers
# advertise leat-N.leat.NAMESPACE.svc:9092.
apiVersion: v1
kind: Service
metadata:
  name: leat
  labels: {app: leat}
spec:
  clusterIP: None
  # Brokers must find each other before they can be ready.
  publishNotReadyAddresses: true
  selector: {app: leat}
  ports:
    - {name: leat, port: 9092}
    - {name: http, port: 9644}
---
# Evict one broker at a time: writes and the metadata quorum need two of three.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: leat
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: leat}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: leat
spec:
  serviceName: leat
  replicas: 3
  # The pod's ordinal is its node.id.
  ordinals: {start: 1}
  # No pod is ready before a majority of the voters is up.
  podManagementPolicy: Parallel
  # Gives clients time to finish their retries before the next broker stops.
  minReadySeconds: 10
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {app: leat}
  template:
    metadata:
      labels: {app: leat}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9644"
        prometheus.io/path: /metrics
    spec:
      # Must exceed stop.timeout.ms (30s), after which leatd exits by itself.
      terminationGracePeriodSeconds: 60
      # leatd rejects LEAT_ variables that are not settings, such as LEAT_SERVICE_HOST.
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: leat}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: leat}
      containers:
        - name: leatd
          image: leat:0.19.0
          command: [leatd]
          args:
            - --data=/data/leat
            - --node.id=$(NODE)
            - --rack=$(ZONE)
            - --listen=0.0.0.0:9092
            - --advertise=leat-$(NODE).leat.$(NAMESPACE).svc:9092
            - --http.listen=0.0.0.0:9644
            - --controllers=1@leat-1.leat.$(NAMESPACE).svc:9092,2@leat-2.leat.$(NAMESPACE).svc:9092,3@leat-3.leat.$(NAMESPACE).svc:9092
            - --cluster.secret.file=/secret/cluster.secret
            - --default.replication.factor=3
            - --min.insync.replicas=2
            # Without a CPU limit, the default is half of the node's processors.
            - --shards=2
            - --log.format=json
          env:
            - name: NODE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
          ports:
            - {name: leat, containerPort: 9092}
            - {name: http, containerPort: 9644}
          # Fails, with the reason, until the replicas here are in sync again: so a rolling update
          # and the PodDisruptionBudget wait for that before they stop the next broker.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            # The next pod to stop hands leaderships to this one, so DNS caches must have expired.
            # Above 60, also set --leader.balance.interval.ms to half of this time.
            initialDelaySeconds: 30
            periodSeconds: 2
            failureThreshold: 2
          # Succeeds while the broker recovers, and fails only if a shard is stuck.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: "2", memory: 1Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /secret, readOnly: true}
      volumes:
        - name: secret
          secret: {secretName: leat, defaultMode: 0400}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
