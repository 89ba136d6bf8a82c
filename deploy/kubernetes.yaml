# SPDX-License-Identifier: Apache-2.0
#
# A cluster of three brokers, for Kubernetes 1.28 or later (racks follow zones from 1.35 on).
# The image is yours: it needs nothing but leatd in the path (and leat, to look around).
#
#   kubectl create secret generic leat --from-literal=cluster.secret=$(openssl rand -hex 32)
#   kubectl apply -f deploy/kubernetes.yaml
#   kubectl exec leat-1 -- leat cluster wait --count 3 -b leat-1.leat:9092
#
# The secret is made by hand: one that is kept with manifests is none. Clients start at
# leat:9092 and are sent on to leat-N.leat.NAMESPACE.svc:9092.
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
# One broker at a time: two of three still acknowledge, one of three does not.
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
  # The pod's number is the broker's, and brokers are numbered from 1.
  ordinals: {start: 1}
  # None is ready before most of the controllers are up.
  podManagementPolicy: Parallel
  # Ready is who has caught up; some time more for what clients have to send again.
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
      # Longer than stop.timeout.ms (30s), after which it ends by itself.
      terminationGracePeriodSeconds: 60
      # leatd refuses LEAT_ variables that are no settings, as those of Services would be.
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
          image: leat:0.11.0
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
            # By default half of the node's processors, which are not all ours.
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
            periodSeconds: 2
            failureThreshold: 2
          # Answers while the broker recovers, and fails only if a shard is stuck.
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
