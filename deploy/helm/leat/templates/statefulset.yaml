# SPDX-License-Identifier: Apache-2.0
{{- $name := include "leat.name" . }}
{{- $selector := include "leat.selector" . | fromYaml }}
{{- $addresses := list }}
{{- range .Values.external.brokers }}
  {{- $addresses = append $addresses (pick . "host" "port") }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "leat.labels" . | nindent 4 }}
  annotations: {leat/voters: {{ quote .Values.voters }}}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  ordinals: {start: 1}
  # No pod is ready before a majority of the voters is up. Updates still take one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: {{ .Values.minReadySeconds }}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      labels: {{ merge (dict) $selector .Values.podLabels | toJson }}
      annotations:
        kubectl.kubernetes.io/default-container: leatd
        # Covers the ConfigMap, except for the number of brokers, which needs no restart.
        checksum/config: {{ list $addresses .Values.rack.names | toJson | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "leat.pod" . | nindent 6 }}
      # Must exceed stop.timeout.ms (30s).
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          {{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $selector) }}
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $apart }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ toJson $apart }}}]
          {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ toJson $selector }}
      initContainers: {{- include "leat.profile" . | nindent 8 }}
      containers:
        - name: leatd
          command: [leatd]
          args: {{- include "leat.args" . | nindent 12 }}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
            - {name: CPUS, valueFrom: {resourceFieldRef: {resource: requests.cpu, divisor: "1"}}}
            - {name: MEMORY, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: "1"}}}
            {{- include "leat.profileEnv" . | nindent 12 }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: leat, containerPort: 9092}
            - {name: http, containerPort: 9644}
            {{- if .Values.external.brokers }}
            - {name: external, containerPort: 9094}
            {{- end }}
          # Fails until this broker's replicas are in sync, so updates and evictions wait for that.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            initialDelaySeconds: {{ .Values.readinessDelaySeconds }}
            periodSeconds: 2
            failureThreshold: 2
          # Succeeds while the broker recovers, and fails only if a shard is stuck.
          livenessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          resources: {{ toJson .Values.resources }}
          {{- include "leat.container" . | nindent 10 }}
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /config, readOnly: true}
            - {name: secret, mountPath: /secret, readOnly: true}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        {{- include "leat.volumes" . | nindent 8 }}
        - {name: config, configMap: {name: {{ $name }}}}
        - {name: secret, secret: {secretName: {{ .Values.clusterSecret | default (print $name "-cluster") | quote }}, defaultMode: 0440}}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ quote .Values.storage.size }}}}
